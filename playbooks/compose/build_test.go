package compose_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

const builtProject = `
-- app/compose.yml --
services:
  build:
    build: {context: ., secrets: [key], args: {FLAVOR: "${FLAVOR}"}}
    pull_policy: never
  api: {build: ., image: "api:${TAG:-1}", pull_policy: build}
secrets: {key: {file: key.txt}}
-- app/Dockerfile --
-- app/key.txt --
`

func importBuilt(t *testing.T, o func(dir string) compose.Options) (dir string, p *compose.Playbook) {
	t.Helper()
	dir = t.TempDir()
	if err := txtar.Write(txtar.Parse([]byte(builtProject)), dir); err != nil {
		t.Fatal(err)
	}
	read, err := project.Read(t.Context(), project.Options{Files: []string{filepath.Join(dir, "app", "compose.yml")}})
	if err != nil {
		t.Fatal(err)
	}
	if p, err = compose.Import(read, o(dir)); err != nil {
		t.Fatal(err)
	}
	return dir, p
}

// A Compose file that is deployed as it is has params for its images.
func TestParamReplacesBuild(t *testing.T) {
	_, p := importBuilt(t, func(string) compose.Options { return compose.Options{Deploy: true} })
	params := map[string]any{"build_image": "app:2", "TAG": "2"}
	r, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(p), Params: params})
	if err != nil {
		t.Fatalf("%v\n%s", err, p.Text)
	}
	api, set := r.Spec.Services[0].Task, r.Spec.Services[1].Task
	if api.Build.GetContext() != "." || set.Build != nil || set.Image != "app:2" || set.Pull != "never" {
		t.Errorf("got %v and %v", api, set)
	}
	if r, err = eval.Eval(t.Context(), eval.Options{Bundle: bundle(p)}); err != nil || len(r.Warnings) > 0 {
		t.Errorf("without params: %v, %v", r, err)
	}
}

func TestBuildPathsStartAtThePlaybook(t *testing.T) {
	dir, p := importBuilt(t, func(dir string) compose.Options {
		return compose.Options{Dir: filepath.Join(dir, "deploy")}
	})
	for _, want := range []string{`build("../app")`, `from_file = "../app/key.txt"`} {
		if !strings.Contains(string(p.Text), want) {
			t.Errorf("no %s in\n%s", want, p.Text)
		}
	}
	path := filepath.Join(dir, "shop.star")
	text := `stack("shop", services = [compose("app/compose.yml").build])`
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	r, err := eval.Eval(t.Context(), eval.Options{Path: path, Program: program})
	if err != nil {
		t.Fatal(err)
	}
	if b := r.Spec.Services[0].Task.Build; b.Context != "app" || b.Secrets[0].File != "app/key.txt" {
		t.Errorf("with compose(): %v", b)
	}
}
