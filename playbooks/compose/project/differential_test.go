package project_test

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/rogpeppe/go-internal/txtar"

	"orch/engine/api"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

// The differential test loads a project twice: with compose-go, as `docker compose` does, and with orch. Both results
// become lists of facts (facts_test.go). A fact is the same on both sides, or a note names the difference.

var public = flag.String("public", "", "a folder with Compose projects for TestPublicFiles")

// A mode is a way in which orch reads a project.
type mode string

const (
	modeLocal  mode = "local"  // orch run FILE.yml, if this machine is the cluster's only node
	modeRun    mode = "run"    // orch run FILE.yml, for any other cluster
	modeImport mode = "import" // orch import compose, and then the playbook with its default params
)

var modes = []mode{modeLocal, modeRun, modeImport}

// loadWithCompose follows toProjectOptions in docker/compose, cmd/compose/compose.go.
func loadWithCompose(t *testing.T, file string, shell map[string]string) (*types.Project, error) {
	var env []string
	for name, value := range shell {
		env = append(env, name+"="+value)
	}
	o, err := cli.NewProjectOptions(project.WithOverride(file), cli.WithEnv(env), cli.WithEnvFiles(), cli.WithDotEnv,
		cli.WithDefaultProfiles())
	if err != nil {
		return nil, err
	}
	return o.LoadProject(t.Context())
}

// loadWithOrch follows cmd/orch/language.
func loadWithOrch(
	t *testing.T, file string, shell map[string]string, m mode,
) (*compose.Playbook, *api.StackSpec, error) {
	o := project.Options{Files: project.WithOverride(file)}
	if m != modeImport {
		o.Shell, o.Run = shell, true
	}
	p, err := project.Read(t.Context(), o)
	if err != nil {
		return nil, nil, err
	}
	playbook, err := compose.Import(p, compose.Options{
		Deploy: m != modeImport, Target: compose.Target{Local: m == modeLocal},
	})
	if err != nil {
		return nil, nil, err
	}
	for _, s := range playbook.Secrets {
		if m == modeImport && !s.Known && s.Variable != "" { // as for a required param
			return nil, nil, fmt.Errorf("the secret %s needs a value", s.Name)
		}
	}
	b := &api.Bundle{Root: "playbook.star", Files: []*api.BundleFile{{Path: "playbook.star", Content: playbook.Text}}}
	for path, content := range playbook.Files {
		b.Files = append(b.Files, &api.BundleFile{Path: path, Content: content})
	}
	r, err := eval.Eval(t.Context(), eval.Options{Bundle: b})
	if err != nil {
		return playbook, nil, err
	}
	return playbook, r.Spec, nil
}

// verdict is the result of a comparison.
type verdict struct {
	invalid error    // compose-go refuses the project
	refused error    // only orch does
	noted   []string // differences that a note names
	silent  []string // other differences
}

// compare loads a project both ways. variables are those of the shell, which an import doesn't read.
func compare(t *testing.T, file string, variables map[string]string, m mode) (v verdict) {
	home, _ := os.UserHomeDir()
	shell := map[string]string{"HOME": home, "PWD": filepath.Dir(file)}
	if m != modeImport {
		maps.Copy(shell, variables)
	}
	model, err := loadWithCompose(t, file, shell)
	if err == nil && len(model.Services) == 0 {
		err = errors.New("no service selected") // as `docker compose up` says
	}
	if err != nil {
		return verdict{invalid: err}
	}
	playbook, stack, err := loadWithOrch(t, file, shell, m)
	if err != nil {
		return verdict{refused: err}
	}
	for _, d := range differences(model, stack, playbook) {
		if slices.ContainsFunc(playbook.Notes, d.isNamedBy) {
			v.noted = append(v.noted, d.String())
		} else {
			v.silent = append(v.silent, d.String())
		}
	}
	return v
}

// A difference is a fact about a service that isn't the same on both sides.
type difference struct {
	service, topic string
	compose, orch  string
	hints          []string // a note that names the difference has one of these words or phrases
}

func (d difference) String() string {
	return fmt.Sprintf("%s: %s: Compose has %q, orch has %q", d.service, d.topic, d.compose, d.orch)
}

// isNamedBy reports whether a note is about the service, or about the whole project, and has one of the hints.
func (d difference) isNamedBy(n compose.Note) bool {
	about := strings.TrimSuffix(strings.TrimPrefix(n.String(), n.Place.String()+": "), n.Text)
	if rest, ok := strings.CutPrefix(n.Text, "to do: "); ok {
		about, _, _ = strings.Cut(rest, ": ")
	}
	if about != "" && !hasWord(about+" "+n.Text, d.service) && !strings.HasSuffix(about, " others: ") {
		return false
	}
	return slices.ContainsFunc(d.hints, func(hint string) bool { return hint != "" && hasWord(n.Text, hint) })
}

func hasWord(text, word string) bool {
	return strings.Contains(text, word) &&
		regexp.MustCompile(`(^|[^\w-])`+regexp.QuoteMeta(word)+`($|[^\w-])`).MatchString(text)
}

func TestNotesExcuseOnlyWhatTheyName(t *testing.T) {
	d := difference{service: "web", topic: "environment PORT", hints: []string{"PORT"}}
	for text, want := range map[string]bool{
		"to do: web: PORT is left out":    true,
		"to do: web-2: PORT is left out":  false,
		"to do: web: DB_PORT is left out": false,
		"to do: web: runtime is left out": false,
	} {
		if got := d.isNamedBy(compose.Note{Text: text, Todo: true}); got != want {
			t.Errorf("%s: got %v", text, got)
		}
	}
}

func TestGoldensMeanTheSame(t *testing.T) {
	all, err := filepath.Glob("../testdata/*.txtar")
	if err != nil {
		t.Fatal(err)
	}
	compared := 0
	for _, file := range all {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			archive, err := txtar.ParseFile(file)
			if err != nil {
				t.Fatal(err)
			}
			dir := filepath.Join(t.TempDir(), "shop")
			if err := txtar.Write(archive, dir); err != nil {
				t.Fatal(err)
			}
			for _, file := range composeFiles(t, dir) {
				for _, m := range modes {
					v := compare(t, file, nil, m) // TestImport has the refusals
					if v.invalid == nil && v.refused == nil {
						compared++
					}
					for _, d := range v.silent {
						t.Errorf("%s: %s", m, d)
					}
				}
			}
		})
	}
	if compared < len(all) && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		t.Errorf("only %d comparisons for %d projects in three modes", compared, len(all))
	}
}

func TestASecretWithANewlineMeansTheSame(t *testing.T) {
	dir := t.TempDir()
	err := txtar.Write(txtar.Parse([]byte(`
-- .env --
API_TOKEN="one\n"
-- compose.yml --
services: {web: {image: web, environment: ["B=${API_TOKEN}two"]}}
`)), dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range modes {
		if v := compare(t, filepath.Join(dir, "compose.yml"), nil, m); v.invalid != nil || v.refused != nil ||
			v.silent != nil {
			t.Errorf("%s: %+v", m, v)
		}
	}
}

// An entry that comes from a variable is merged by the name in it.
func TestEntryFromVariableIsOverridden(t *testing.T) {
	dir := t.TempDir()
	err := txtar.Write(txtar.Parse([]byte(`
-- base.yml --
services: {base: {environment: {LEVEL: base}}}
-- compose.yml --
services:
  web: {image: web, extends: {file: base.yml, service: base}, environment: ["${ENTRY:-LEVEL=main}"]}
-- compose.override.yml --
services: {web: {environment: {LEVEL: override}}}
`)), dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range modes {
		v := compare(t, filepath.Join(dir, "compose.yml"), nil, m)
		if v.invalid != nil || v.refused != nil || v.noted != nil || v.silent != nil {
			t.Errorf("%s: %+v", m, v)
		}
	}
}

// composeFiles returns the files below a folder that have one of Compose's default names.
func composeFiles(t *testing.T, dir string) (files []string) {
	names := []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && slices.Contains(names, d.Name()) {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// TestPublicFiles measures how many projects of other people run untouched:
//
//	go test ./playbooks/compose/project -run TestPublicFiles -v -public /path/to/projects
func TestPublicFiles(t *testing.T) {
	if *public == "" {
		return // the project has no files of other people
	}
	dir, err := filepath.Abs(*public)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []mode{modeLocal, modeRun} {
		t.Run(string(m), func(t *testing.T) { measure(t, dir, m) })
	}
}

func measure(t *testing.T, dir string, m mode) {
	files := composeFiles(t, dir)
	var accepted, refused, noted, silent int
	for _, file := range files {
		v, name := compare(t, file, nil, m), strings.TrimPrefix(file, dir+"/")
		if v.invalid != nil {
			t.Logf("invalid: %s: %v", name, v.invalid)
			continue
		}
		accepted++
		switch {
		case v.refused != nil:
			refused++
			t.Logf("refused: %s: %v", name, v.refused)
		case len(v.silent) > 0:
			silent++
		case len(v.noted) > 0:
			noted++
		}
		for _, d := range v.noted {
			t.Logf("noted: %s: %s", name, d)
		}
		for _, d := range v.silent {
			t.Errorf("silent: %s: %s", name, d)
		}
	}
	rate := 100 * float64(accepted-refused) / float64(accepted)
	t.Logf("compose-go accepts %d of %d files. orch accepts %d of those (%.1f%%): %d are the same, %d differ with a "+
		"note, and %d differ in silence.", accepted, len(files), accepted-refused, rate,
		accepted-refused-noted-silent, noted, silent)
	if accepted == 0 || rate < 97 {
		t.Error("fewer than 97% run untouched")
	}
}
