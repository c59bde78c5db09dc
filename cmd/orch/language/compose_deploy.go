package language

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/sizelimit"
	"orch/playbooks/compose"
	"orch/playbooks/eval"
)

// Projects is what the evaluation of a playbook has learned about the Compose projects that it read.
type Projects struct {
	Files      []ProjectFile
	FormerName string           // of the stack, if the playbook is itself a Compose file
	Secrets    []compose.Secret // with absolute paths, and with the shell's values where those win
	Selected   []string         // sentences about the files and profiles that count
	Notes      []string
	Unset      []compose.UnsetMount
	Writable   []compose.WritableFolder
	Fixed      []string // variables whose values are in the playbook, so that no parameter changes them
	Buildable  []string // as in compose.Playbook

	BuildVariables map[string]string // likewise
	Unsupported    []compose.UnsupportedBuild

	// IsSet says whether each variable that the files use has a value. If a project has an env file, the variables that
	// it lacks are left out, as they are unset on purpose.
	IsSet map[string]bool
}

// ProjectFile is the first file of a Compose project.
type ProjectFile struct {
	Path   string `json:"path"`             // absolute
	Module bool   `json:"module,omitempty"` // a playbook reads it with compose()
	Selection
}

// Evaluated is a playbook's result with its Compose projects.
type Evaluated struct {
	*eval.Result
	Projects Projects

	target compose.Target // as given to EvaluateFor
}

// Target returns the cluster that the playbook was evaluated for. It is the zero value if that made no difference.
func (r *Evaluated) Target() *compose.Target { return &r.target }

// PrintNotes prints what the imports had to say.
func (p *Projects) PrintNotes(cmd *cobra.Command) {
	for _, n := range slices.Concat(p.Selected, p.Notes) {
		fmt.Fprintln(cmd.ErrOrStderr(), n)
	}
	for _, u := range p.Unset {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: `orch deploy` needs %s for this mount, unless the stack already uses %q\n",
			u.Place, cmp.Or(u.Variable, "a source"), u.Source)
	}
}

// SecretFiles returns the absolute paths of the files that the projects declare as secrets.
func (p *Projects) SecretFiles() (files []string) {
	for _, s := range p.Secrets {
		if s.File != "" {
			files = append(files, s.File)
		}
	}
	return files
}

func (p *Projects) add(f ProjectFile, made *compose.Playbook) {
	p.Files = append(p.Files, f)
	p.Unset = append(p.Unset, made.Unset...)
	p.Writable = append(p.Writable, made.Writable...)
	p.Fixed = append(p.Fixed, made.Variables...)
	p.Buildable = append(p.Buildable, made.Buildable...)
	p.Unsupported = append(p.Unsupported, made.Unsupported...)
	if p.BuildVariables == nil {
		p.BuildVariables = map[string]string{}
	}
	maps.Copy(p.BuildVariables, made.BuildVariables)
	for _, n := range made.Notes {
		p.Notes = append(p.Notes, n.String())
	}
	for _, s := range made.Secrets {
		if s.File != "" && !filepath.IsAbs(s.File) {
			s.File = filepath.Join(filepath.Dir(f.Path), s.File)
		}
		p.Secrets = append(p.Secrets, s)
	}
}

// addVariables records which variables of a project have a value. envFiles are those from --env-file.
func (p *Projects) addVariables(read *compose.Project, envFiles []string) {
	_, err := os.Stat(filepath.Join(read.Dir, ".env"))
	hasEnvFile := err == nil || len(envFiles) > 0
	uses := slices.Clone(read.Uses)
	for _, s := range read.Substituted {
		uses = append(uses, s.Use)
	}
	if p.IsSet == nil {
		p.IsSet = map[string]bool{}
	}
	for _, use := range uses {
		if _, isSet := read.Values[use.Name]; use.Name != "" && (isSet || !hasEnvFile) {
			p.IsSet[use.Name] = isSet
		}
	}
}

// ReadProjects reads the Compose projects of a saved plan again, for the values of their secrets. params are those of
// the plan, as JSON. A project that can't be read here gives no values, which the cluster notices if they have changed.
func ReadProjects(cmd *cobra.Command, files []ProjectFile, params string) (*Projects, error) {
	im := &importer{}
	if params != "" && len(files) > 0 {
		var err error
		if im.given, err = eval.ReadParams([]byte(params)); err != nil {
			return nil, fmt.Errorf("cannot read the parameters of the plan: %w", err)
		}
	}
	for _, f := range files {
		if _, err := im.read(cmd.Context(), f); err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "Cannot read the secrets of %s:\n%v\n", f.Path, err)
		}
	}
	return &im.projects, nil
}

// NoteKept makes the notes about a result describe the stack with the parameters of --keep, which are given as JSON.
// If the projects can't be read with those, the notes stay as they are.
func (in *ParamFlags) NoteKept(ctx context.Context, path string, r *Evaluated, params string) {
	own, ownErr := in.read(path)
	kept, err := eval.ReadParams([]byte(params))
	if ownErr != nil || err != nil || len(kept) == 0 {
		return
	}
	// A stored parameter can't change a fixed variable, and the flags of this command override the stored ones.
	maps.DeleteFunc(kept, func(name string, _ any) bool { return slices.Contains(r.Projects.Fixed, name) })
	maps.Copy(kept, own.Values)
	im := &importer{given: kept, target: r.target}
	for _, f := range r.Projects.Files {
		if _, err := im.read(ctx, f); err != nil {
			return
		}
	}
	r.Projects.Notes = im.projects.Notes
}

// childResult is what the child process of Evaluate prints.
type childResult struct {
	Result   []byte
	Projects Projects
}

// savedTarget is a compose.Target in a file, for the child process.
type savedTarget struct {
	Target compose.Target
	Stack  []byte // Target.Stack as protobuf
}

// EvaluateFor evaluates a playbook again, for the cluster that its Compose projects are deployed to. first is the
// result without one, whose output and warnings have been printed.
func (in *ParamFlags) EvaluateFor(
	cmd *cobra.Command, path string, first *Evaluated, t compose.Target,
) (*Evaluated, error) {
	saved := savedTarget{Target: t}
	saved.Target.Stack = nil
	var err error
	if saved.Stack, err = proto.Marshal(t.Stack); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp("", "orch-target-")
	if err != nil {
		return nil, fmt.Errorf("cannot evaluate the playbook for the cluster: %w", err)
	}
	defer os.Remove(f.Name())
	err = json.NewEncoder(f).Encode(saved)
	if closeErr := f.Close(); err != nil || closeErr != nil {
		return nil, fmt.Errorf("cannot write %s: %w", f.Name(), errors.Join(err, closeErr))
	}
	again, err := in.evaluateInChild(cmd, path, "--target="+f.Name())
	if err != nil {
		return nil, err
	}
	again.target = t
	again.Warnings = first.Warnings // the cluster's answer has any others
	return again, nil
}

// targetSize has room for the largest specification with its configs.
const targetSize = 256 << 20

// readTarget reads what EvaluateFor has written.
func readTarget(file string) (compose.Target, error) {
	var saved savedTarget
	text, err := sizelimit.Limit{Max: targetSize}.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &saved)
	}
	if err == nil && len(saved.Stack) > 0 {
		saved.Target.Stack = &api.StackSpec{}
		err = proto.Unmarshal(saved.Stack, saved.Target.Stack)
	}
	return saved.Target, err
}
