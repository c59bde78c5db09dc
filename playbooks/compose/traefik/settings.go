package traefik

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/BurntSushi/toml"
	"go.yaml.in/yaml/v3"
)

// setting is a node of Traefik's configuration. Labels, flags, environment variables and files all describe such a
// tree, whose keys ignore case (github.com/traefik/paerser, package parser). A nil setting is one that isn't set.
type setting struct {
	name     string // as it was first spelled
	value    string // a list's elements are joined with commas
	at       []string
	children []*setting
	byName   map[string]*setting // by lowercase name
}

// get returns the setting at a lowercase key such as http.tls.
func (s *setting) get(key string) *setting {
	for name := range strings.SplitSeq(key, ".") {
		if s == nil {
			return nil
		}
		s = s.byName[name]
	}
	return s
}

// text returns the value with the runes of its variables, or "" if the setting isn't set.
func (s *setting) text() string {
	if s == nil {
		return ""
	}
	return s.value
}

// all returns the settings directly below s.
func (s *setting) all() []*setting {
	if s == nil {
		return nil
	}
	return s.children
}

func (s *setting) add(name string, at []string) *setting {
	child := &setting{name: name, at: at}
	if s.byName == nil {
		s.byName = map[string]*setting{}
	}
	s.children = append(s.children, child)
	s.byName[strings.ToLower(name)] = child
	return child
}

func (s *setting) set(key string, value string, at []string) {
	for name := range strings.SplitSeq(key, ".") {
		if child := s.byName[strings.ToLower(name)]; child != nil {
			s = child
		} else {
			s = s.add(name, at)
		}
	}
	s.value, s.at = value, at
}

// leaves yields the settings below s that have none below them, with their lowercase keys.
func (s *setting) leaves(yield func(string, *setting) bool) {
	for _, child := range s.all() {
		name := strings.ToLower(child.name)
		if len(child.children) == 0 && !yield(name, child) {
			return
		}
		for key, leaf := range child.leaves {
			if !yield(name+"."+key, leaf) {
				return
			}
		}
	}
}

// hasOnly reports whether all keys below s are among the known ones.
func (s *setting) hasOnly(known string) bool { return s.firstUnknownKey(known) == "" }

func (s *setting) firstUnknownKey(known string) string {
	for key := range s.leaves {
		if !isAmong(key, known) {
			return key
		}
	}
	return ""
}

// isAmong reports whether a key is one of those in a list separated by spaces, or is below one of them.
func isAmong(key, keys string) bool {
	for k := range strings.FieldsSeq(keys) {
		rest, ok := strings.CutPrefix(key, k)
		if !ok {
			continue
		}
		if rest == "" || rest[0] == '.' || rest[0] == '[' {
			return true
		}
	}
	return false
}

// signature returns a string that is equal for equal settings.
func (im *Project) signature(s *setting) string {
	var all []string
	for key, leaf := range s.leaves {
		all = append(all, key+"="+im.current(leaf.value))
	}
	slices.Sort(all)
	return strings.Join(all, "\n")
}

// current returns a text with the values of its variables, or as it is written if one of them has no value.
func (im *Project) current(t string) string {
	if s, ok := im.Resolve(t); ok {
		return s
	}
	return im.Source(t)
}

// fixedValue returns the value of a setting that can't be a param, and tells the importer that its variables are
// substituted. A variable without a value stays as it is written, so it names nothing that Traefik has and is neither
// true nor false.
func (im *Project) fixedValue(s *setting) string {
	if s == nil {
		return ""
	}
	if _, ok := im.Resolve(s.value); !ok {
		return im.Source(s.value)
	}
	return strings.TrimSpace(im.Fix(s.at, s.value))
}

// isOn reads a switch that is off by default. An invalid value counts as off.
func (im *Project) isOn(s *setting) bool {
	on, _ := strconv.ParseBool(im.fixedValue(s))
	return on
}

// hasSection reports whether a section such as tls is there: it has options, or is set to anything but false.
func (im *Project) hasSection(s *setting) bool {
	return s != nil && (len(s.children) > 0 || !strings.EqualFold(im.fixedValue(s), "false"))
}

// commaList returns the elements of a list.
func commaList(list string) (all []string) {
	for s := range strings.SplitSeq(list, ",") {
		s = strings.TrimSpace(s)
		if s != "" {
			all = append(all, s)
		}
	}
	return all
}

// isSettingsFile reports whether Traefik reads a file of this name in a folder (pkg/provider/file/file.go).
func isSettingsFile(name string) bool {
	return slices.Contains([]string{".toml", ".yaml", ".yml"}, strings.ToLower(path.Ext(name)))
}

// parseSettings reads a configuration file of Traefik.
func (im *Project) parseSettings(name, content string, at []string) (*setting, error) {
	var v map[string]any
	decode := yaml.Unmarshal
	if strings.EqualFold(path.Ext(name), ".toml") {
		decode = toml.Unmarshal
	}
	if err := decode([]byte(content), &v); err != nil {
		return nil, fmt.Errorf("%s is invalid (%s)", name, strings.Join(strings.Fields(err.Error()), " "))
	}
	root := &setting{at: at}
	root.fill(v)
	for _, leaf := range root.leaves {
		if strings.ContainsFunc(leaf.value, im.IsUse) { // it would be mistaken for a variable
			return nil, fmt.Errorf("%s contains characters for private use", name)
		}
	}
	return root, nil
}

// fill adds a decoded value.
func (s *setting) fill(v any) {
	switch v := v.(type) {
	case nil:
		return // a key without a value, such as "tls:"
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			s.add(name, s.at).fill(v[name])
		}
	case map[any]any: // YAML with a number as a key
		named := map[string]any{}
		for name, x := range v {
			named[fmt.Sprint(name)] = x
		}
		s.fill(named)
	case []any:
		var all []string
		for _, x := range v {
			all = append(all, fmt.Sprint(x))
		}
		s.fill(strings.Join(all, ","))
	default:
		s.value = fmt.Sprint(v)
	}
}
