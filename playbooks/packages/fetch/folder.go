package fetch

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"orch/playbooks/packages"
)

// path returns the path of a folder source.
func (c *Client) path(source string) string {
	if filepath.IsAbs(source) {
		return source
	}
	return filepath.Join(c.Root, filepath.FromSlash(source))
}

// ReadFolder reads a package from a folder. Links and other special files are refused.
func ReadFolder(dir string) (packages.Content, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	b := packages.Builder{}
	err = fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == ".":
			return nil
		case e.IsDir() && packages.IsIgnored(name+"/"):
			return fs.SkipDir
		case e.IsDir() || packages.IsIgnored(name):
			return nil
		case !e.Type().IsRegular():
			return fmt.Errorf("%s is a link or a special file: a package has only regular files",
				filepath.Join(dir, name))
		}
		f, err := root.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		return b.Add(name, f)
	})
	if err == nil && len(b.Content) == 0 {
		err = fmt.Errorf("the folder %s is empty", dir)
	}
	return b.Content, err
}

// WriteFolder writes a package to a folder, which it creates.
func WriteFolder(dir string, c packages.Content) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range c.Paths() {
		if i := strings.LastIndexByte(name, '/'); i > 0 {
			if err := root.MkdirAll(name[:i], 0o755); err != nil {
				return err
			}
		}
		if err := root.WriteFile(name, c[name], 0o644); err != nil {
			return err
		}
	}
	return nil
}
