package task

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// libraryDataFolders are where postgres() and mariadb() of the library mount their volumes.
var libraryDataFolders = []string{"/var/lib/postgresql", "/var/lib/postgresql/data", "/var/lib/mysql"}

// IsLibraryData reports whether a mount has the data of a database that the library runs. Such a volume is meant for
// the task's user, but declares no owner, because that user's id depends on the image.
func (t *Task) IsLibraryData(m *api.Mount) bool {
	isScript := func(f *api.TaskFile) bool { return strings.HasPrefix(f.Path, "/opt/orch/") }
	return slices.Contains(libraryDataFolders, m.Target) && slices.ContainsFunc(t.Files, isScript)
}
