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
	Target   Target

	OwnSecrets bool   // the caller sends the values of secrets along, so they belong to the stack
	TTL        string // of the stack, such as "1h"; "": it has none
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
	static   map[string]*service // by their static addresses
	claimed  []claim             // the names of all services
	secrets  secrets
	objects  map[string]*object // networks, volumes, configs, by kind and name
	made     []*object          // in the order of their first use
	configs  []configUse
	profiles []*profile
	routes   routes
	folder   *variable // the project's folder on the nodes, for mounts that need it
	stored   *storage  // see storage()
	envFiles envFiles
	files    map[string][]byte
	notes    []Note
	noted    map[noteKey]int // indexes of notes
	problems []Note
	unset    []UnsetMount
	writable []WritableFolder

	buildable  []string     // see Playbook
	takenPorts map[int]bool // published ones; nil until a port has a range to choose from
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
	// Where nobody can edit the playbook, a variable is a param everywhere or nowhere: else a new value would only
	// reach some of its uses. What can't be a param shows on the way, so there may be a second round.
	fixed := map[string]bool{}
	for _, u := range p.Substituted {
		fixed[u.Name] = o.Deploy
		for name := range strings.FieldsSeq(u.Nested) {
			fixed[name] = o.Deploy
		}
	}
	im := convert(p, o, fixed)
	if len(im.problems) > 0 {
		return nil, &Error{sortedNotes(append(im.problems, UnsetVariables(im.vars.unset)...))}
	}
	playbook := im.playbook()
	again := false
	for _, v := range im.vars.all {
		if o.Deploy && v.printed && v.secret == nil && im.vars.fixed[v.name] {
			fixed[v.name], again = true, true
		}
	}
	if again {
		if im = convert(p, o, fixed); len(im.problems) > 0 {
			return nil, &Error{sortedNotes(im.problems)}
		}
		playbook = im.playbook()
	}
	if problems := playbook.foreignBytes(); len(problems) > 0 {
		return nil, &Error{sortedNotes(problems)}
	}
	return playbook, nil
}

// convert reads a project into the model of its playbook. The variables in fixed don't become params.
func convert(p *Project, o Options, fixed map[string]bool) *importer {
	im := &importer{
		project: p, options: o, names: names{}, byName: map[string]*service{}, static: map[string]*service{},
		objects: map[string]*object{}, noted: map[noteKey]int{}, files: map[string][]byte{}, secrets: newSecrets(),
		vars: &variables{
			byName: map[string]*variable{}, values: p.Values, fixed: map[string]bool{}, pinned: fixed,
			derived: map[string]bool{},
		},
	}
	if o.Module {
		im.names["services"], im.names["jobs"] = 1, 1
	}
	im.model, _ = im.read(p.Model, nil).(map[string]any)
	im.vars.derive(p.Substituted, im.vars.derived)
	im.settle()
	im.declareServices()
	im.findLiterals()
	for key, value := range im.each(nil, im.model) {
		switch key {
		case "services", "networks", "volumes", "secrets", "configs": // read where services use them
		case "name", "include":
		default:
			im.forgotten([]string{key}, value)
		}
	}
	im.findRoutes()
	for _, s := range im.services {
		if !s.replaced {
			im.service(s)
		}
	}
	im.keepNewlines()
	im.nameConfigs()
	im.markPrivateConfigs()
	im.builds()
	im.sidecars()
	im.unusedObjects()
	if len(im.services) == 0 {
		im.problem(nil, "the project has no services")
	}
	return im
}

// read returns a value of the project with all its strings as texts.
func (im *importer) read(v any, path []string) any {
	switch v := v.(type) {
	case string:
		return im.readString(v, path)
	case map[string]any:
		im.checkVerbatimKey(path, v)
		im.checkRenamedKey(path, v)
		im.checkPinKey(path, v)
		im.checkKeepKey(path, v)
		im.checkCopiesKey(path, v)
		im.checkBackupKey(path, v)
		im.checkPrivateKey(path, v)
		out := make(map[string]any, len(v))
		for _, k := range im.sorted(path, v) {
			if !isExtension(path, k) {
				out[k] = im.read(v[k], below(path, k))
			}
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

// isExtension reports whether a key of the project, or of one of its objects, means nothing to Compose or orch.
func isExtension(path []string, key string) bool {
	return strings.HasPrefix(key, "x-") && !strings.HasPrefix(key, "x-orch-") && (len(path) == 0 || len(path) == 2)
}

// defined returns what the project says about a path such as volumes, data.
func (im *importer) defined(path []string) any {
	v := any(im.model)
	for _, name := range path {
		v = mapOf(v)[name]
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
	if len(keys) < 2 {
		return keys
	}
	places := make(map[string]Place, len(keys))
	for _, key := range keys {
		places[key] = im.place(below(path, key))
	}
	slices.SortStableFunc(keys, func(a, b string) int {
		x, y := places[a], places[b]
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
			case row.Outcome == Ignored && slices.Contains(harmlessKeys, key):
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

// harmlessKeys are ignored keys that make no difference to a running task on Linux, so a note would only hide others.
var harmlessKeys = strings.Fields(`attach develop consistency cpu_percent credential_spec isolation labels provenance
	sbom start_interval capabilities`)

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

// mapOf returns nil for a value that is no mapping.
func mapOf(v any) map[string]any {
	m, _ := v.(map[string]any)
	return m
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
				p.value = new(scalar(v[k]))
			}
			all = append(all, p)
		}
	case []any:
		for i, x := range v {
			name, value, found := strings.Cut(string(scalar(x)), "=")
			p := pair{name: name, path: below(path, fmt.Sprint(i))}
			if found {
				p.value = new(text(value))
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
