package compose

import "strings"

// Playbook is the result of an import.
type Playbook struct {
	Name   string // of the stack
	Text   []byte
	Lines  []Place           // of each line of Text, in the Compose files
	Files  map[string][]byte // that the playbook reads, by path from its own folder
	Params []Param
	// Profiles has the profiles of the project's services. Each is also the name of a param.
	Profiles []string
	Secrets  []Secret // whose values it needs before it can be deployed
	// Variables are those of the project that aren't among Params: their values are in Text or in Secrets.
	Variables []string
	Buildable []string // the services and sidecars that are built if their image is missing
	Notes     []Note
	Unset     []UnsetMount
	Writable  []WritableFolder
	// BuildVariables has the project's values for the variables that the secrets of its builds come from.
	BuildVariables map[string]string
	Unsupported    []UnsupportedBuild
}

// WritableFolder is a folder of the project whose files are sent to a volume.
type WritableFolder struct {
	Volume string
	Dir    string // absolute
}

// Places returns the place of each line, as text.
func (p *Playbook) Places() []string {
	all := make([]string, len(p.Lines))
	for i, place := range p.Lines {
		all[i] = place.String()
	}
	return all
}

// Param is a parameter of the playbook, which has the name of a variable.
type Param struct {
	Name     string
	Required bool
	Kind     string // string | int | float
	Variable bool   // the project uses it; else the importer has added it
	Default  string // as --set would give it
}

// Secret is a secret of the playbook.
type Secret struct {
	Name  string
	Own   bool   // it belongs to the stack, and the release brings its value; else it is external
	Value string // as the Compose file or .env has it
	File  string // path of the file that has the value
	Known bool   // Value or File is set
	// Variable is the one that holds the value, or "".
	Variable string
	Place    Place
	Origin   SecretOrigin
}

// Note is a remark on what became of a part of the project.
type Note struct {
	Place Place
	Text  string
	Todo  bool // the playbook has a comment TODO(you) there

	services []string // that it is about
}

// String returns the note with its place.
func (n Note) String() string {
	about := shortList(n.services, "others")
	if about != "" {
		about += ": "
	}
	return n.Place.String() + ": " + about + n.Text
}

// Error has all errors of a project.
type Error struct{ Problems []Note }

// Sort puts the errors in the order of the files, each once.
func (e *Error) Sort() { e.Problems = sortedNotes(e.Problems) }

// Error implements error.
func (e *Error) Error() string {
	lines := make([]string, len(e.Problems))
	for i, p := range e.Problems {
		lines[i] = p.String()
	}
	return strings.Join(lines, "\n")
}
