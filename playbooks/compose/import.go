package compose

import (
	"fmt"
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
	project *Project
	model   map[string]any // the project's, with texts instead of strings
	options Options
	steps   steps // the importer's own methods; see steps.go

	// What the project has.
	vars         *variables
	services     []*service          // in the order of the file
	byName       map[string]*service // by their names in the project
	static       map[string]*service // by their static addresses
	claimed      []claim             // the DNS names of all services, in the order of the file
	claimsByName map[string][]claim
	stored       *storage // nil until storage() is called
	envFiles     envFiles
	takenPorts   map[int]bool // published ones; nil until a port has a range to choose from

	// What the playbook declares.
	names    names
	secrets  secrets
	objects  map[string]*object // by "KIND NAME"
	declared []*object          // those with a variable, in the order of their first use
	configs  []configUse
	profiles []*profile
	routes   routes
	folder   *variable // the project's folder on the nodes, for mounts that need it

	// The other results; see Playbook.
	files          map[string][]byte
	notes          []Note
	noted          map[noteKey]int // indexes of notes
	mentioned      map[mention]bool
	problems       []Note
	unset          []UnsetMount
	writable       []WritableFolder
	buildable      []string
	unsupported    []UnsupportedBuild
	buildVariables map[string]string

	hasNotedDefaultNetwork bool
}

// profile is a param that says whether the services of a profile run.
type profile struct{ name, ident string }

// Import turns a project into a playbook. It returns an *Error with all errors if that would be wrong or unsafe.
func Import(p *Project, o Options) (*Playbook, error) {
	// Where nobody can edit the playbook, a variable is a param everywhere or nowhere. Otherwise, a new value would
	// only reach some of its uses.
	notParams := map[string]bool{}
	if o.Deploy {
		for _, u := range p.Substituted {
			notParams[u.Name] = true
			for name := range strings.FieldsSeq(u.Nested) {
				notParams[name] = true
			}
		}
	}
	im := convert(p, o, notParams)
	if len(im.problems) > 0 { // a variable that isn't set may be their cause
		return nil, &Error{sortedNotes(append(im.problems, UnsetVariables(im.vars.unset)...))}
	}
	playbook := im.steps.playbook()

	// Some uses only turn out to need their values during the translation, such as FLAGS="-a -b" in a command that is
	// split into words. If such a variable is a param elsewhere, a second round substitutes it everywhere.
	if partial := im.vars.partialParams(); o.Deploy && len(partial) > 0 {
		for _, name := range partial {
			notParams[name] = true
		}
		im = convert(p, o, notParams)
		if len(im.problems) > 0 {
			return nil, &Error{sortedNotes(im.problems)}
		}
		playbook = im.steps.playbook()
	}
	if problems := playbook.foreignBytes(); len(problems) > 0 {
		return nil, &Error{sortedNotes(problems)}
	}
	return playbook, nil
}

// partialParams returns the variables that are params in some places of the playbook, and substituted in others.
func (vs *variables) partialParams() (names []string) {
	for _, v := range vs.all {
		if v.printed && v.secret == nil && vs.substituted[v.name] {
			names = append(names, v.name)
		}
	}
	return names
}

// newImporter returns an importer in which the variables in notParams don't become params.
func newImporter(p *Project, o Options, notParams map[string]bool) *importer {
	im := &importer{
		project: p, options: o, names: names{}, byName: map[string]*service{}, static: map[string]*service{},
		objects: map[string]*object{}, noted: map[noteKey]int{}, files: map[string][]byte{}, secrets: newSecrets(),
		claimsByName: map[string][]claim{}, mentioned: map[mention]bool{},
		buildVariables: map[string]string{},
		vars: &variables{
			byName: map[string]*variable{}, values: p.Values, substituted: map[string]bool{}, notParams: notParams,
			derived: map[string]bool{}, explained: map[string]bool{},
		},
	}
	im.steps = withLegacy(im)
	if o.Module {
		im.names.reserve("services", "jobs")
	}
	return im
}

// convert reads a project into the model of its playbook. The variables in notParams don't become params.
func convert(p *Project, o Options, notParams map[string]bool) *importer {
	im := newImporter(p, o, notParams)
	im.model = mapOf(im.readModel(p.Model, nil))
	im.vars.derive(p.Substituted, im.vars.derived)
	im.settleVariables()
	im.declareServices()
	// This precedes all services, because a command may repeat the password of a service further down.
	im.findLiterals()
	for key := range im.supportedKeys(nil, im.model) {
		switch key {
		case "services", "networks", "volumes", "secrets", "configs":
			continue // services are read below, and the others where services use them
		case "name", "include":
			continue // package project has read them
		default:
			im.reportUnhandled([]string{key})
		}
	}
	im.findRoutes() // this decides which services are replaced
	for _, s := range im.services {
		if !s.replaced {
			im.readService(s)
		}
	}

	// These steps need the secrets and configs of all services. Sidecars are moved once their arguments are complete.
	im.keepNewlines()
	im.nameConfigs()
	im.markPrivateConfigs()
	im.readBuilds()
	im.moveSidecars()
	im.stopWritersFirst()
	im.checkUnusedVolumes()
	if len(im.services) == 0 {
		im.problem(nil, "the project has no services")
	}
	return im
}

// readModel returns a value of the project with all its strings as texts. On the way, it checks orch's extensions.
func (im *importer) readModel(v any, path []string) any {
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
		im.checkRefreshKey(path, v)
		im.checkClusterKey(path, v)
		out := make(map[string]any, len(v))
		for _, k := range im.keysInOrder(path, v) {
			if !isExtension(path, k) {
				out[k] = im.readModel(v[k], below(path, k))
			}
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i, x := range v {
			out[i] = im.readModel(x, below(path, fmt.Sprint(i)))
		}
		return out
	}
	return v
}

// isExtension reports whether a key of the project, or of one of its objects, means nothing to Compose or orch.
func isExtension(path []string, key string) bool {
	isForeign := strings.HasPrefix(key, "x-") && !strings.HasPrefix(key, "x-orch-")
	return isForeign && isTopOrDefinition(path) // elsewhere, it may be the name of a service or a label
}
