package project

import (
	"os"
	"path/filepath"

	"orch/playbooks/compose"
)

// maxEntries is how many files, links and subfolders a folder that becomes configs may have in all.
const maxEntries = 256

// readTree returns all that is in a folder, or nil if that is too much, can't be read, or includes no file.
func readTree(full, path string) *compose.Tree {
	tree := &compose.Tree{Links: map[string]string{}, Folders: map[string]os.FileMode{}}
	var entries, files int
	err := filepath.WalkDir(full, func(at string, d os.DirEntry, err error) error {
		entries++
		if err != nil || entries > maxEntries+1 { // the walk also visits the folder itself
			return errTooMany
		}
		rel, err := filepath.Rel(full, at)
		if err != nil {
			return err
		}
		if d.IsDir() {
			info, err := d.Info()
			if err == nil {
				tree.Folders[filepath.ToSlash(rel)] = info.Mode().Perm()
			}
			return err
		}
		f, isRead := read(at, filepath.ToSlash(filepath.Join(path, rel)))
		if target, err := os.Readlink(at); err == nil && rel != "." { // a folder that is itself a link gets no tree
			// A link that leads out of the folder to a file stands for that file, which a task wouldn't find otherwise.
			staysInside := !filepath.IsAbs(target) && filepath.IsLocal(filepath.Join(filepath.Dir(rel), target))
			if staysInside || !isRead {
				tree.Links[filepath.ToSlash(rel)] = target
				return nil
			}
		}
		if !isPlaceholder(d.Name()) {
			files++
		}
		if !isRead || files > maxFiles {
			return errTooMany
		}
		tree.Files = append(tree.Files, f)
		return nil
	})
	if err != nil || files == 0 {
		return nil
	}
	return tree
}

// isPlaceholder reports whether a file may only be there so that Git keeps its folder.
func isPlaceholder(name string) bool { return name == ".gitkeep" || name == ".gitignore" }
