package compose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Options are those of an import.
type Options struct {
	Name     string   // of the stack; "": the project's
	Profiles []string // whose params are on by default; none: those of the project
	Dir      string   // absolute path of the playbook's folder, where the paths of builds start; "": the project's
	Module   bool     // for compose(): it has lists of its services and jobs instead of a stack
	Deploy   bool     // nobody edits the playbook: a file that is missing is an error, not a comment
}

// importer imports one project.
type importer struct {
	project  *Project
	model    map[string]any // the project's, with texts instead of strings
	options  Options
	vars     *variables
	names    names
	services []*service // in the order of the file
	byName   map[string]*service
	renamed  map[string]string // host names that orch doesn't know, and the services that they mean
	secrets  []*secret
	objects  map[string]*object // networks, volumes, configs, by kind and name
	made     []*object          // in the order of their first use
	profiles []*profile
	traefik  traefik
	folder   *variable // the project's folder on the nodes, for mounts that need it
	envFiles map[envFileKey]*object
	files    map[string][]byte
	notes    []Note
	problems []Note
}

// object is a network, a volume, a config or a dict that the playbook declares before the services.
type object struct {
	ident    string
	value    node
	comments []string
	at       Place
}

// profile is a param that says whether the services of a profile run.
type profile struct{ name, ident string }

// Import turns a project into a playbook. It returns an *Error with all errors if that would be wrong or unsafe.
func Import(p *Project, o Options) (*Playbook, error) {
	im := &importer{
		project: p, options: o, names: names{}, byName: map[string]*service{}, renamed: map[string]string{},
		objects: map[string]*object{}, envFiles: map[envFileKey]*object{}, files: map[string][]byte{},
		vars: &variables{byName: map[string]*variable{}, values: p.Values},
	}
	if o.Module {
		im.names["services"], im.names["jobs"] = true, true
	}
	im.model, _ = im.read(p.Model, nil).(map[string]any)
	im.vars.settle()
	im.declareServices()
	im.findSecrets()
	for key, value := range im.each(nil, im.model) {
		switch key {
		case "services", "networks", "volumes", "secrets", "configs": // read where services use them
		case "name", "include":
		default:
			im.forgotten([]string{key}, value)
		}
	}
	im.findProxy()
	for _, s := range im.services {
		if !s.replaced {
			im.service(s)
		}
	}
	im.builds()
	im.sidecars()
	im.unusedObjects()
	if len(im.services) == 0 {
		im.problem(nil, "the project has no services")
	}
	if len(im.problems) > 0 {
		sortNotes(im.problems)
		return nil, &Error{im.problems}
	}
	return im.playbook(), nil
}

// read returns a value of the project with all its strings as texts.
func (im *importer) read(v any, path []string) any {
	switch v := v.(type) {
	case string:
		t, err := im.readString(v, path)
		if err != nil {
			im.problem(path, "%v", err)
		}
		if len(path) > 1 && path[0] == "services" {
			for _, u := range im.vars.used(t) {
				if !slices.Contains(u.v.users, path[1]) {
					u.v.users = append(u.v.users, path[1])
				}
			}
		}
		return t
	case map[string]any:
		im.checkVerbatimKey(path, v)
		im.checkPinKey(path, v)
		out := make(map[string]any, len(v))
		for _, k := range im.sorted(path, v) {
			out[k] = im.read(v[k], below(path, k))
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, x := range v {
			out[i] = im.read(x, below(path, fmt.Sprint(i)))
		}
		return out
	}
	return v
}

// defined returns what the project says about a path such as volumes, data.
func (im *importer) defined(path []string) any {
	v := any(im.model)
	for _, name := range path {
		m, _ := v.(map[string]any)
		v = m[name]
	}
	return v
}

func below(path []string, name string) []string { return append(slices.Clip(path), name) }

// place returns the place of a path, or of the nearest one above it that has a place.
func (im *importer) place(path []string) Place {
	for n := len(path); n > 0; n-- {
		if p, ok := im.project.Places[strings.Join(path[:n], Separator)]; ok {
			return p
		}
	}
	if len(im.project.Files) > 0 {
		return Place{File: im.project.Files[0]}
	}
	return Place{}
}

// sorted returns the keys of a mapping in the order of the file.
func (im *importer) sorted(path []string, m map[string]any) []string {
	keys := slices.Sorted(maps.Keys(m))
	slices.SortStableFunc(keys, func(a, b string) int {
		x, y := im.place(below(path, a)), im.place(below(path, b))
		if x.File != y.File {
			return cmp.Compare(slices.Index(im.project.Files, x.File), slices.Index(im.project.Files, y.File))
		}
		return cmp.Or(x.Line-y.Line, x.Col-y.Col)
	})
	return keys
}

// each yields the keys of a mapping that have a counterpart, in the order of the file. It makes a note of each other
// key, by the table.
func (im *importer) each(path []string, v any) func(yield func(string, any) bool) {
	m, _ := v.(map[string]any)
	return func(yield func(string, any) bool) {
		for _, key := range im.sorted(path, m) {
			at := below(path, key)
			if strings.HasPrefix(key, "x-") {
				continue // an extension, which has no meaning for Compose either
			}
			name, _ := pattern(at)
			row := rows[name]
			switch {
			case row == nil:
				im.problem(at, "orch doesn't know the key %q", key)
			case row.Outcome == Refused:
				im.problem(at, "%s can't be imported: %s", shown(at), row.Text)
			case unset(m[key]):
			case row.Outcome == Ignored && slices.Contains(usual[name], string(scalar(m[key]))):
			case row.Outcome == Ignored:
				im.note(at, "%s is left out: %s", ownKey(at), row.Text)
			case row.Outcome == Todo:
				im.todo(at, "%s: %s", key, row.Text)
			default:
				if !yield(key, m[key]) {
					return
				}
			}
		}
	}
}

// usual are values of ignored keys that ask for what tasks have anyway.
var usual = map[string][]string{"networks.*.driver": {"bridge", "overlay"}}

// unset reports whether a key has no effect: it is null, false or empty.
func unset(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case bool:
		return !v
	case text:
		return v == ""
	case []any:
		return len(v) == 0
	case map[string]any:
		return len(v) == 0
	}
	return false
}

// shown returns a path for messages, such as web.ports.
func shown(path []string) string {
	if len(path) > 1 && path[0] == "services" {
		path = path[1:]
	}
	return strings.Join(path, ".")
}

// ownKey returns the path of a key in its service, such as volumes.bind.
func ownKey(path []string) string {
	if len(path) > 2 && path[0] == "services" {
		path = path[2:]
	}
	return strings.Join(path, ".")
}

// note makes a note. What is the same for several services is one note, which names them.
func (im *importer) note(path []string, format string, args ...any) {
	text, service := fmt.Sprintf(format, args...), ""
	if len(path) > 1 && path[0] == "services" {
		service = path[1]
	}
	for i := range im.notes {
		if n := &im.notes[i]; n.Text == text && !n.Todo && (n.services == nil) == (service == "") {
			if service != "" && !slices.Contains(n.services, service) {
				n.services = append(n.services, service)
			}
			return
		}
	}
	n := Note{Place: im.place(path), Text: text}
	if service != "" {
		n.services = []string{service}
	}
	im.notes = append(im.notes, n)
}

// todo makes a note and a comment in the playbook: what orch can't do, and what a person has to decide.
func (im *importer) todo(path []string, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	about := shown(path[:min(2, len(path))])
	im.notes = append(im.notes, Note{Place: im.place(path), Text: "to do: " + about + ": " + text, Todo: true})
	if len(path) > 1 && im.byName[path[1]] != nil && path[0] == "services" {
		s := im.byName[path[1]]
		s.comments = append(s.comments, "TODO(you): "+text)
	}
}

// missing reports a file that doesn't exist. what says what it is for, in the playbook.
func (im *importer) missing(path []string, file, what string) {
	if im.options.Deploy {
		im.problem(path, "%s is missing: create it", file)
		return
	}
	im.todo(path, "%s is missing: %s", file, what)
}

func (im *importer) problem(path []string, format string, args ...any) {
	im.problems = append(im.problems, Note{Place: im.place(path), Text: fmt.Sprintf(format, args...)})
}

// forgotten reports a key that the table has, but the importer doesn't carry over.
func (im *importer) forgotten(path []string, _ any) {
	im.problem(path, "%s: this key can't be imported yet", shown(path))
}

func sortNotes(all []Note) {
	slices.SortStableFunc(all, func(a, b Note) int {
		return cmp.Or(cmp.Compare(a.Place.File, b.Place.File), a.Place.Line-b.Place.Line, a.Place.Col-b.Place.Col)
	})
}

// fixed returns a text in which variables have their defaults, for values that can't be params.
func (im *importer) fixed(path []string, v any) string {
	t, ok := v.(text)
	if !ok {
		if v == nil {
			return ""
		}
		return fmt.Sprint(v)
	}
	s, known := im.vars.resolve(t)
	if !known {
		im.problem(path, "%s needs the value of %s: set it in .env, or by --env-file", shown(path),
			im.vars.used(t)[0].v.name)
	} else if used := im.vars.used(t); len(used) > 0 && s != "" {
		im.note(path, "%s can't be a param here: the playbook has its current value %q", used[0].v.name, s)
	}
	return s
}

// listOf returns the elements of a list, or the only one of a value that may stand for a list.
func listOf(v any) []any {
	switch v := v.(type) {
	case nil:
		return nil
	case []any:
		return v
	}
	return []any{v}
}

// scalar returns a value of the project as a text.
func scalar(v any) text {
	switch v := v.(type) {
	case nil:
		return ""
	case text:
		return v
	}
	return text(fmt.Sprint(v))
}

// pairs returns the entries of a mapping, or of a list of NAME=VALUE. The value is nil for a NAME alone.
func (im *importer) pairs(path []string, v any) (all []pair) {
	switch v := v.(type) {
	case map[string]any:
		for _, k := range im.sorted(path, v) {
			p := pair{name: k, path: below(path, k)}
			if v[k] != nil {
				t := scalar(v[k])
				p.value = &t
			}
			all = append(all, p)
		}
	case []any:
		for i, x := range v {
			name, value, found := strings.Cut(string(scalar(x)), "=")
			p := pair{name: name, path: below(path, fmt.Sprint(i))}
			if found {
				t := text(value)
				p.value = &t
			}
			all = append(all, p)
		}
	}
	return all
}

type pair struct {
	name  string
	value *text
	path  []string
}
