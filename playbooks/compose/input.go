package compose

import (
	"fmt"
	"io/fs"
)

// Project is a Compose project, with its files merged and its variables substituted.
type Project struct {
	Name string
	// FormerName is the name without the shell and without variables, after which earlier versions named the stack.
	FormerName string
	Dir        string   // absolute path of its folder
	Files      []string // names of the Compose files, for texts
	// Model has the rune of a use (UseRune) instead of its value wherever a param or a secret could stand.
	Model       map[string]any
	Uses        []Use
	Substituted []Substituted
	Places      map[string]Place  // by path, joined with Separator
	Values      map[string]string // of variables
	Run         bool              // all values are known: a variable that isn't set is empty
	Swarm       bool              // it was made from Swarm's services or flags, not from a Compose file
	// Unset has the variables that aren't set although the source of a mount needs them. For one that an env file
	// uses, Place and Entry are in that file, and Name is the variable in the source. Without Run, it has only those.
	Unset map[SourceKey]Substituted
	// Profiles are those that .env turns on.
	Profiles []string
	Home     string // folder of the user, which ~ means
	// Open returns a file or folder of the project, by its path from the project's folder, or nil.
	Open func(path string) *Found
	// ReadEnv adds the variables of an env_file to values. Those of lookup win where the file uses variables.
	ReadEnv func(f File, format string, values map[string]string, lookup func(string) (string, bool)) (*Env, error)
}

// Found is a file or a folder of the project.
type Found struct {
	Dir   bool
	Files []File // the file itself, or those of the folder
	More  bool   // the folder has more than a playbook should have
	// TooLarge is set for a file that was not read because of its size, and says so. It counts as a folder with More.
	TooLarge error
	// Limit is set for a folder that has no Tree although it has files, and says what it may have.
	Limit string
	// Tree is nil for a file, and for a folder that has too much or no file.
	Tree *Tree
}

// Tree is a folder with its structure, for mounting it as a whole. Found.Files is a flat view of the same folder, which
// follows links to files and leaves out placeholders such as .gitkeep.
type Tree struct {
	Files   []File
	Links   map[string]string      // their targets, by path from the folder
	Folders map[string]fs.FileMode // their permissions, likewise; the folder itself is "."
}

// File is a file of the project.
type File struct {
	Path    string // from the project's folder
	Content []byte
	Mode    fs.FileMode // its permissions
}

// Separator joins the keys of a path in Project.Places. Keys may contain dots.
const Separator = "\x00"

// Place is a place in a Compose file.
type Place struct {
	File      string
	Line, Col int // from 1; 0: the file as a whole
}

// String returns file:line:col, as far as they are known.
func (p Place) String() string {
	switch {
	case p.Line == 0:
		return p.File
	case p.Col == 0:
		return fmt.Sprintf("%s:%d", p.File, p.Line)
	}
	return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Col)
}
