package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"orch/internal/lazyregexp"
)

// A data folder may be a disk that others use too. So orch doesn't start to use a folder in which one of its names is
// taken. And in the folders whose names others are likely to pick later, it only deletes entries that it could have
// created. cmd/internal/bootstrap/scripts/data.sh follows the same rule.

// ownNames are the paths that orch overwrites or deletes. The logs, supervisor.pid and environment are left out, as
// they are written before the folder is first opened.
var ownNames = strings.Fields(`
	format node-id keys.json membership.json host.json restored.json clock.json images.json replaced-volumes.json
	read-folders.json dataplane.json inside.json mesh.key mesh.key.next
	snapshots raft.db.new layers cluster-backup log-archive usage-history carrier deadlines frozen scratch transfer
	project-folders volume-sources written-files backup/after backup/cache backup/runs backup/snapshots
	process/generations process/tasks process/volumes`)

// checkNamesAreFree returns an error if orch has never used dir, and others have files there under orch's names.
func checkNamesAreFree(dir string) error {
	var taken []string
	for _, name := range ownNames {
		if hasContent(filepath.Join(dir, name)) {
			taken = append(taken, name)
		}
	}
	if isForeignLock(filepath.Join(dir, "lock")) {
		taken = append(taken, "lock")
	}
	// The use is checked last, since the files may be from another orch that is just opening the folder.
	if len(taken) == 0 || wasUsed(dir) {
		return nil
	}
	return fmt.Errorf("cannot use %s as the data folder: it already contains %s, which orch would overwrite or "+
		"delete; choose an empty folder, such as %s", dir, strings.Join(taken, ", "), filepath.Join(dir, "orch"))
}

// wasUsed reports whether any release of orch has opened dir.
func wasUsed(dir string) bool {
	has := func(name string) bool { return hasContent(filepath.Join(dir, name)) }
	if has("raft.db") || has("ca.key") {
		return true // Folder.read refuses these with a better reason, unless they have this release's format
	}
	if has("node-id") && has("keys.json") {
		return true
	}
	recorded, _ := os.ReadFile(filepath.Join(dir, "format")) // a new folder has none
	return strings.TrimSpace(string(recorded)) == format
}

// hasContent reports whether path is a file, or a folder with entries. A new disk that is mounted there is empty.
func hasContent(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	if !info.IsDir() {
		return true
	}
	entries, _ := os.ReadDir(path) // orch can't delete what it can't list
	for _, e := range entries {
		if e.Name() != "lost+found" {
			return true
		}
	}
	return false
}

// isForeignLock reports whether the file at path holds something other than the process id that Lock writes.
func isForeignLock(path string) bool {
	content, _ := os.ReadFile(path) // a new folder has none
	text := strings.TrimSpace(string(content))
	_, err := strconv.Atoi(text)
	return text != "" && err != nil
}

var (
	snapshotName = lazyregexp.New(`^\d+-\d+-\d+(\.tmp)?$`)      // as raft names them: TERM-INDEX-TIME
	layerName    = lazyregexp.New(`^[0-9a-f]{64}\.(zst|part)$`) // see engine/image/layerfile
)

// removeSnapshots deletes raft's snapshots, and their folder unless it has the files of others.
func (f *Folder) removeSnapshots() error {
	return removeWithin(f.path("snapshots"), func(path string) error {
		if !snapshotName.MatchString(filepath.Base(path)) {
			return nil
		}
		// A date such as 2026-01-02 matches too, so only the two files of a snapshot are deleted.
		return removeWithin(path, func(file string) error {
			if name := filepath.Base(file); name != "meta.json" && name != "state.bin" {
				return nil
			}
			return os.Remove(file)
		})
	})
}

// removeLayers deletes all layers, and their folder unless it has the files of others.
func (f *Folder) removeLayers() error {
	return removeWithin(f.path(Layers), func(path string) error {
		name := filepath.Base(path)
		if name != LayersBackup && !layerName.MatchString(name) {
			return nil
		}
		return os.RemoveAll(path)
	})
}

// removeWithin calls remove with the path of each entry of a folder, and then deletes the folder if it is empty.
func removeWithin(dir string, remove func(path string) error) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil
	}
	for _, e := range entries {
		err = errors.Join(err, remove(filepath.Join(dir, e.Name())))
	}
	_ = syscall.Rmdir(dir) // it fails if entries stay, and for a link or a mount point
	return err
}
