package eval

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/builtins/formats"
	"orch/internal/sizelimit"
)

// ParamSet has params that were set from outside, for Options. The zero value is
// empty.
type ParamSet struct {
	Values map[string]any
	Places map[string]ParamPlace // of the values that a file set
}

// ParamPlace is the place in a file that set a param.
type ParamPlace struct {
	File string
	Line int // 0 if unknown
}

// String returns FILE:LINE, or FILE if the line is unknown.
func (p ParamPlace) String() string {
	if p.Line == 0 {
		return p.File
	}
	return fmt.Sprintf("%s:%d", p.File, p.Line)
}

// Set sets a param to a value that was given as text.
func (s *ParamSet) Set(name, value string) { s.set(name, value, ParamPlace{}) }

// ReadFile sets the params that a file has, in YAML, TOML or JSON by its ending, and
// in JSON with any other ending. A pipe has no ending, and may have JSON or YAML.
func (s *ParamSet) ReadFile(path string) error {
	text, err := sizelimit.Text.ReadFile(path)
	if err != nil {
		return fmt.Errorf("cannot read the parameters: %w", err)
	}
	ending, hint := strings.ToLower(filepath.Ext(path)), ""
	hasFormat := slices.Contains(formats.Endings, ending)
	if !hasFormat && sizelimit.IsPipe(path) && !json.Valid(text) {
		ending = ".yaml"
		hint = "; a pipe must have YAML or JSON"
	} else if !hasFormat {
		ending = ".json"
		hint = "; a file in YAML or TOML must end in .yaml or .toml"
	}
	fields, err := formats.Fields(ending, text)
	if err != nil {
		return fmt.Errorf("cannot read the parameters in %s: %w%s", path, err, hint)
	}
	for _, f := range fields {
		s.set(f.Name, f.Value, ParamPlace{path, f.Line})
	}
	return nil
}

func (s *ParamSet) set(name string, value any, place ParamPlace) {
	if s.Values == nil {
		s.Values, s.Places = map[string]any{}, map[string]ParamPlace{}
	}
	s.Values[name], s.Places[name] = value, place
}

// EnvFile returns the path of an environment's params: params/NAME.yaml, .yml, .toml
// or .json in the playbook's folder.
func EnvFile(playbook, env string) (string, error) {
	folder := filepath.Join(filepath.Dir(playbook), "params")
	if env == "" || strings.ContainsAny(env, `/\`) {
		return "", fmt.Errorf("environment %q: want the name of a file in %s, without its ending", env, folder)
	}
	var found []string
	for _, ending := range formats.Endings {
		path := filepath.Join(folder, env+ending)
		switch _, err := os.Stat(path); {
		case err == nil:
			found = append(found, path)
		case !errors.Is(err, fs.ErrNotExist):
			return "", fmt.Errorf("cannot read the parameters: %w", err)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return "", fmt.Errorf("no environment %q: there is no %s (or .toml, .json)%s",
			env, filepath.Join(folder, env+".yaml"), otherEnvs(folder))
	}
	return "", fmt.Errorf("environment %q has several files, keep one: %s", env, strings.Join(found, ", "))
}

// otherEnvs returns a hint with the environments that a folder has.
func otherEnvs(folder string) string {
	files, err := os.ReadDir(folder)
	if err != nil {
		return ""
	}
	var names []string
	for _, f := range files {
		ending := filepath.Ext(f.Name())
		if name := strings.TrimSuffix(f.Name(), ending); slices.Contains(formats.Endings, ending) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; there are " + strings.Join(slices.Compact(names), ", ")
}
