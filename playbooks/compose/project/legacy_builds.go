// Legacy: the name that builds before 0.1.0 (5521930) gave to the stack of a project. A deployed stack keeps it.

package project

import (
	"cmp"
	"path/filepath"
)

// formerName returns compose.Project.FormerName, which ignores the shell, and a top-level name that has a variable.
// fromVariable is the value of COMPOSE_PROJECT_NAME, and fromFile is the top-level name.
func formerName(o Options, ix *index, fromVariable, fromFile string) string {
	if o.Name != "" {
		return o.Name // those builds had no -p, so the stack with the default name is another one
	}
	if ix.nameVaries {
		fromFile = ""
	}
	if o.Shell[projectVariable] != "" {
		withoutShell, _, _ := environment(ix.dir, o.EnvFiles, nil, nil) // Read has reported errors in these files
		fromVariable = withoutShell[projectVariable]
	}
	return cmp.Or(fromVariable, fromFile, normalized(filepath.Base(ix.dir)))
}
