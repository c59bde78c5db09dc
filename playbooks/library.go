// Package playbooks holds the playbooks that come with orch. Package eval evaluates playbooks.
package playbooks

import (
	"embed"
	"io/fs"
	"path"
	"strings"
)

// Library has the modules of @orch//, in the folder lib, and the files that they use, in folders below that.
//
//go:embed lib/automatic.star lib/postgres.star lib/postgres/*.star lib/*/*/Dockerfile lib/*/scripts
//go:embed lib/database.star lib/mariadb.star lib/presets.star lib/rollout.star lib/scaling.star lib/traffic.star
var Library embed.FS

// LibraryFolder returns the files below a folder of the library, or "." for all of it, by their paths from there.
func LibraryFolder(dir string) map[string][]byte {
	files := map[string][]byte{}
	root := path.Join("lib", dir)
	_ = fs.WalkDir(Library, root, func(name string, e fs.DirEntry, err error) error { // a missing folder has no files
		if file, isBelow := strings.CutPrefix(name, root+"/"); isBelow && err == nil && !e.IsDir() {
			files[file], _ = Library.ReadFile(name) // it is embedded, so reading it can't fail
		}
		return err
	})
	return files
}
