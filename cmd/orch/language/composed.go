package language

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/internal/prose"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

// Program returns what orch contributes to the evaluation of playbooks from a disk. It prints the notes of compose().
func Program() eval.Program {
	return eval.Program{Version: cli.Version, ReadCompose: func(file string) (*eval.Composed, error) {
		im := &importer{}
		c, err := im.composed(file)
		for _, n := range slices.Concat(im.projects.Selected, im.projects.Notes) {
			fmt.Fprintln(os.Stderr, n)
		}
		return c, err
	}}
}

// importer turns the Compose files of one evaluation into playbooks.
type importer struct {
	given    map[string]any // params, which are variables, too
	target   compose.Target
	projects Projects
	todos    []compose.Note
}

// read returns the playbook that a Compose file stands for. The shell's variables only count if it is run itself: the
// result of a playbook doesn't depend on them, except for the values of secrets.
func (im *importer) read(ctx context.Context, f ProjectFile) (*compose.Playbook, error) {
	o := project.Options{
		Files: f.Files, EnvFiles: f.EnvFiles, Name: f.Name, Run: !f.Module, Shell: map[string]string{},
	}
	if len(o.Files) == 0 {
		o.Files = project.WithOverride(f.Path)
	}
	if o.Run {
		o.Shell = shell()
	}
	for name, value := range im.given {
		if value != nil {
			o.Shell[name] = fmt.Sprint(value)
		}
	}
	// `orch eval` collects garbage rarely, but compose-go allocates ten times what it keeps.
	gcPercent := debug.SetGCPercent(100)
	defer debug.SetGCPercent(gcPercent)
	p, err := project.Read(ctx, o)
	if err != nil {
		return nil, composeError(filepath.Dir(f.Path), err)
	}
	im.projects.Selected = append(im.projects.Selected, mergeNotes(f, o.Files, p.Values["COMPOSE_FILE"])...)
	profiles := f.Profiles
	if len(profiles) == 0 {
		profiles = project.Profiles(os.Getenv("COMPOSE_PROFILES"))
	}
	made, err := compose.Import(p, compose.Options{
		Module: f.Module, Deploy: true, Profiles: profiles, Target: im.target,
	})
	if err != nil {
		return nil, composeError(filepath.Dir(f.Path), err)
	}
	if f.Module {
		im.fillSecretsFromShell(made.Secrets)
	}
	if f.Path, err = filepath.Abs(f.Path); err != nil {
		return nil, err
	}
	if f.Selection, err = f.Selection.absolute(); err != nil {
		return nil, err
	}
	for _, n := range made.Notes {
		if n.Todo {
			im.todos = append(im.todos, n)
		}
	}
	im.projects.add(f, made)
	im.projects.addVariables(p, f.EnvFiles)
	if o.Run {
		im.projects.FormerName = compose.StackName(p.FormerName)
	}
	return made, nil
}

// fillSecretsFromShell gives the secrets of compose() the values of the shell's variables, without which it has read
// the project. A parameter of the same name overrides the shell.
func (im *importer) fillSecretsFromShell(secrets []compose.Secret) {
	for i, s := range secrets {
		value := os.Getenv(s.Variable)
		if value != "" && im.given[s.Variable] == nil {
			secrets[i].Value = value
			secrets[i].Known = true
		}
	}
}

// composed imports a Compose file for compose().
func (im *importer) composed(file string) (*eval.Composed, error) {
	made, err := im.read(context.Background(), ProjectFile{Path: file, Module: true})
	if err != nil {
		return nil, err
	}
	return &eval.Composed{Text: made.Text, Places: made.Places(), Files: made.Files, Variables: made.Variables}, nil
}

// replacePlaybook changes the options for a Compose file: its playbook exists only in memory.
func (im *importer) replacePlaybook(ctx context.Context, f ProjectFile, o *eval.Options) error {
	p, err := im.read(ctx, f)
	if err != nil {
		return err
	}
	abs, err := filepath.Abs(f.Path)
	if err != nil {
		return err
	}
	dir, name := filepath.Split(abs)
	o.Path = filepath.Join(dir, strings.TrimSuffix(name, filepath.Ext(name))+".star")
	o.Unsaved = map[string][]byte{o.Path: p.Text}
	o.Unsaved[o.Path+eval.PlacesFile] = []byte(strings.Join(p.Places(), "\n"))
	for file, content := range p.Files {
		o.Unsaved[filepath.Join(dir, filepath.FromSlash(file))] = content
	}
	o.Params = maps.Clone(o.Params)
	im.setProfiles(o, f.Profiles, p.Profiles)
	for _, name := range p.Variables { // their values are in the playbook
		delete(o.Params, name)
	}
	setParamsFromVariables(o, p)
	return nil
}

// setParamsFromVariables passes the variables that the shell or a flag sets as params, so that the release records
// them for --keep.
func setParamsFromVariables(o *eval.Options, p *compose.Playbook) {
	for _, param := range p.Params {
		value, inShell := os.LookupEnv(param.Name)
		isGiven := o.Params[param.Name] != nil
		if !inShell && !isGiven {
			continue
		}
		if o.Params == nil {
			o.Params = map[string]any{}
		}
		if param.Variable {
			o.Params[param.Name] = param.Default // the import has already made the variable's value the default
		} else if !isGiven {
			o.Params[param.Name] = value
		}
	}
}

// setProfiles sets the params of the profiles that --profile names, so that the release records them for --keep.
func (im *importer) setProfiles(o *eval.Options, wanted, known []string) {
	for _, name := range wanted {
		if name != "*" && !slices.Contains(known, name) {
			im.projects.Selected = append(im.projects.Selected, fmt.Sprintf(
				"No service has the profile %q: the project has %s.", name, cmp.Or(prose.List(known), "no profiles")))
		}
	}
	for _, name := range known {
		if o.Params[name] == nil && (slices.Contains(wanted, name) || slices.Contains(wanted, "*")) {
			if o.Params == nil {
				o.Params = map[string]any{}
			}
			o.Params[name] = true
		}
	}
}
