// Package project reads Compose projects from disk: all files, merged as Compose does it. Its functions may be called
// from any goroutine.
//
// A use is one occurrence of a variable, such as ${TAG:-latest}. In a marked string, each use is replaced by a single
// rune (compose.UseRune). A slot is a place in the model that gets the marked string, so that the importer can turn the
// variable into a param or a secret; everywhere else, it is substituted. A cast is compose-go's hook for converting the
// string at a path, and slots are built on it. A gap is an unset variable from which an env file has built another.
package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/tree"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/sirupsen/logrus"

	"orch/internal/sizelimit"
	"orch/playbooks/compose"
)

// Options say what to read.
type Options struct {
	Files    []string // later ones win; none: the usual names in the current folder
	EnvFiles []string // none: .env beside the first file
	Name     string   // of the project, as with -p; it wins over COMPOSE_PROJECT_NAME and the files
	// Shell has variables that win over those of the files.
	Shell map[string]string
	// Run means that all values are known, as for `docker compose up`: a variable that isn't set is empty. Otherwise,
	// it may become a required param.
	Run bool
}

// defaultNames are the files that Compose looks for, with those that it adds to them.
var defaultNames = []struct{ file, override string }{
	{"compose.yaml", "compose.override.yaml"}, {"compose.yml", "compose.override.yml"},
	{"docker-compose.yml", "docker-compose.override.yml"}, {"docker-compose.yaml", "docker-compose.override.yaml"},
}

// Read reads a project. Errors in its files are a *compose.Error.
func Read(ctx context.Context, o Options) (*compose.Project, error) {
	logrus.SetOutput(io.Discard) // what the parser warns about is among the importer's notes
	files, err := o.composeFiles()
	if err != nil {
		return nil, err
	}
	if sizelimit.IsPipe(files[0]) { // it would give the project its folder and its name
		return nil, errors.New("cannot read the first Compose file from a pipe: save it in the project's folder")
	}
	abs, err := filepath.Abs(files[0])
	if err != nil {
		return nil, err
	}
	dir := filepath.Dir(abs)
	if o.Name != "" { // it counts as a variable of the shell, so that the env files can refer to it
		shell := map[string]string{}
		maps.Copy(shell, o.Shell)
		shell[projectVariable] = o.Name
		o.Shell = shell
	}
	g := gaps{}
	values, inEnv, err := environment(dir, o.EnvFiles, o.Shell, g)
	if err != nil {
		return nil, err
	}
	index, err := readIndex(dir, files)
	if err != nil {
		return nil, err
	}
	if err := index.checkIncludedEnv(o.EnvFiles); err != nil {
		return nil, err
	}
	g.addIncluded(index, values)
	home, _ := os.UserHomeDir() // "": no volume refers to it
	s := &substitution{
		run: o.Run, places: index.variables, entries: index.entries,
		runes: map[compose.Use]rune{}, substituted: inEnv, gaps: g,
	}
	given := values[projectVariable]
	initial := maps.Clone(values) // loading adds the project's name
	model, err := load(ctx, index, files, values, s)
	// Each string is finished when the next one is substituted, so the last is still open.
	s.finish()
	if err != nil || len(s.problems) > 0 {
		return nil, s.explain(index, err)
	}
	s.unmark(model, index, values)
	if index.hasReferences {
		makePathsRelative(model, dir+string(filepath.Separator))
	}
	named, _ := model["name"].(string)
	p := &compose.Project{
		Name: cmp.Or(given, named, normalized(filepath.Base(dir))), Dir: dir, Files: index.names, Model: model,
		Places: index.places, Values: values, Uses: s.uses, Substituted: s.substituted, Run: o.Run,
		Profiles: Profiles(values["COMPOSE_PROFILES"]), Home: home,
		Open: func(path string) *compose.Found { return open(dir, path) }, ReadEnv: readEnvFile,
	}
	if len(s.unset) > 0 {
		if p.Unset, err = s.unsetSources(ctx, index, files, initial); err != nil {
			return nil, err
		}
	}
	values[projectVariable] = normalized(p.Name)
	p.FormerName = formerName(o, index, given, named)
	return p, nil
}

// composeFiles returns the files to read: those that were given, those in COMPOSE_FILE, or the usual ones.
func (o Options) composeFiles() ([]string, error) {
	if len(o.Files) > 0 {
		return o.Files, nil
	}
	files, err := Named(".", o.EnvFiles, o.Shell)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		files = Usual(".")
	}
	if len(files) == 0 {
		return nil, errors.New("there is no docker-compose.yml here: name the file, by -f FILE")
	}
	return files, nil
}

const projectVariable = "COMPOSE_PROJECT_NAME"

// normalized returns a project's name as Compose writes it.
func normalized(name string) string { return loader.NormalizeProjectName(name) }

// explain returns the errors of a project that couldn't be loaded. err may be nil.
func (s *substitution) explain(ix *index, err error) error {
	all := &compose.Error{Problems: s.problems}
	if len(s.problems) == 0 { // otherwise err may only be their consequence
		if !errors.As(ix.locate(err), &all) {
			return err
		}
		// A variable without a value may be the cause.
		all.Problems = append(all.Problems, compose.UnsetVariables(s.substituted)...)
	}
	for i := range all.Problems {
		all.Problems[i].Place.File = cmp.Or(all.Problems[i].Place.File, ix.names[0])
	}
	all.Sort()
	return all
}

// Profiles returns the profiles in the variable COMPOSE_PROFILES.
func Profiles(value string) []string {
	return strings.FieldsFunc(value, func(r rune) bool { return r == ',' || r == ' ' })
}

// Named returns the files that COMPOSE_FILE names, in shell or in the env files of a folder, or nil.
func Named(dir string, envFiles []string, shell map[string]string) ([]string, error) {
	values, _, err := environment(dir, envFiles, shell, nil)
	if err != nil || values["COMPOSE_FILE"] == "" {
		return nil, err
	}
	return strings.Split(values["COMPOSE_FILE"], cmp.Or(values["COMPOSE_PATH_SEPARATOR"], ":")), nil
}

// Usual returns the files that Compose reads in a folder if none is named, or nil.
func Usual(dir string) []string {
	for _, names := range defaultNames {
		file := filepath.Join(dir, names.file)
		if _, err := os.Stat(file); err == nil {
			return WithOverride(file)
		}
	}
	return nil
}

// WithOverride returns a Compose file, and after it the one that Compose adds to a file of that name, if it exists.
func WithOverride(file string) []string {
	dir, name := filepath.Split(file)
	for _, names := range defaultNames {
		if name == names.file {
			override := dir + names.override
			if _, err := os.Stat(override); err == nil {
				return []string{file, override}
			}
		}
	}
	return []string{file}
}

// load merges the files and substitutes their variables as Compose does.
func load(
	ctx context.Context, ix *index, files []string, values map[string]string, s *substitution,
) (model map[string]any, err error) {
	defer func() { // some of its transformations run before the schema has checked the types
		if p := recover(); p != nil {
			model, err = nil, fmt.Errorf("cannot read the project: %v", p)
		}
	}()
	details := types.ConfigDetails{WorkingDir: ix.dir, Environment: values}
	for _, file := range files {
		abs, err := filepath.Abs(file)
		if err != nil {
			return nil, err
		}
		details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: abs, Content: ix.texts[abs]})
	}
	given := values[projectVariable]
	return loader.LoadModelWithContext(ctx, details, func(o *loader.Options) {
		// The importer needs the model as it was written, without Compose's defaults or this machine's paths.
		o.SkipNormalization = true
		o.SkipDefaultValues = true
		o.SkipConsistencyCheck = true
		o.ResolvePaths = false
		o.MaxNodeVisits = maxVisits
		o.Interpolate.Substitute = s.substitute
		o.Interpolate.TypeCastMapping = s.casts(o.Interpolate.TypeCastMapping, ix.extensions)
		name := normalized(cmp.Or(given, filepath.Base(ix.dir)))
		if name == "" { // it has no valid character
			name = "app"
		}
		overridesFiles := given != ""
		o.SetProjectName(name, overridesFiles)
	})
}

// hostPaths are the places of the paths that compose-go resolves (paths/resolve.go).
var hostPaths = []tree.Path{
	"services.*.build.context", "services.*.env_file.*.path", "services.*.label_file.*", "services.*.volumes.*.source",
	"configs.*.file", "secrets.*.file",
}

// makePathsRelative gives a model paths from the project's folder. compose-go makes those in other files absolute.
func makePathsRelative(model map[string]any, dir string) {
	for _, path := range hostPaths {
		makeRelativeAt(model, path.Parts(), dir)
	}
}

// makeRelativeAt returns v with "./" instead of dir in the strings that keys lead to. Maps and lists change in place.
func makeRelativeAt(v any, keys []string, dir string) any {
	if len(keys) == 0 {
		path, _ := v.(string)
		if rest, ok := strings.CutPrefix(path, dir); ok {
			return "./" + rest
		}
		return v
	}
	switch v := v.(type) {
	case map[string]any:
		for key, x := range v {
			if keys[0] == key || keys[0] == tree.PathMatchAll {
				v[key] = makeRelativeAt(x, keys[1:], dir)
			}
		}
	case []any:
		for i, x := range v {
			v[i] = makeRelativeAt(x, keys[1:], dir)
		}
	}
	return v
}
