package eval

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.starlark.net/resolve"
	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/playbooks"
)

// Tree returns the syntax tree of a module, whose identifiers have bindings. Errors
// are *Error. The tree is nil only if the text can't be parsed: unknown names are
// errors, too, but leave a tree.
func Tree(name string, text []byte) (*syntax.File, error) {
	f, err := parse(name, text)
	if err == nil {
		err = resolve.File(f, builtins.Predeclared().Has, starlark.Universe.Has)
	}
	if err != nil {
		return f, newError(sources{name: text}, diagnosticsOf(err))
	}
	return f, nil
}

// Loaded is a file that a module loads.
type Loaded struct {
	ID   string // its id, such as "@orch//rollout.star"
	Path string // its place on disk; "" for a file of the library
	Text []byte // decoded
}

// Load returns the file that load(ref) refers to in the module at a path, which needn't
// exist yet.
func Load(module, ref string, p Program) (*Loaded, error) {
	src, from, err := openRoot(module, p)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	id, err := resolveLoad(packaged(from), ref)
	if err != nil {
		return nil, err
	}
	text, err := src.read(id)
	if err != nil {
		return nil, err
	}
	return &Loaded{ID: id, Path: PathOf(src.root.Name(), id), Text: textOf(text)}, nil
}

// packaged returns the id of a file in the vendor folder as other modules refer to it.
func packaged(id string) string {
	if rest, ok := strings.CutPrefix(id, "vendor/"); ok {
		if pkg, file, ok := strings.Cut(rest, "/"); ok {
			return joinID(pkg, file)
		}
	}
	return id
}

// PathOf returns the place on disk of the file with an id, or "" if the file is the
// library's. root is the folder that RootOf returns.
func PathOf(root, id string) string {
	switch pkg, file := splitID(id); pkg {
	case "":
		return filepath.Join(root, filepath.FromSlash(file))
	case "orch":
		return ""
	default:
		return filepath.Join(root, "vendor", pkg, filepath.FromSlash(file))
	}
}

// LibraryFiles returns the modules of the library that comes with orch, by id.
func LibraryFiles() map[string][]byte {
	all := map[string][]byte{}
	files, _ := playbooks.Library.ReadDir("lib") // it is embedded, so reading it can't fail
	for _, f := range files {
		if !f.IsDir() {
			all["@orch//"+f.Name()], _ = playbooks.Library.ReadFile("lib/" + f.Name())
		}
	}
	return all
}

// maxListed is how many files and folders Loadable visits, as the root of a playbook
// may be a whole home folder.
const maxListed = 5000

// Loadable returns what load statements of the module at an absolute path may refer
// to: the library, packages, and files of its own folder and below.
func Loadable(module string) []string {
	refs := slices.Collect(maps.Keys(LibraryFiles()))
	add := func(dir string, ref func(rel string) string) {
		for _, file := range PlaybooksBelow(dir) {
			rel, err := filepath.Rel(dir, file)
			if err == nil && file != module && !strings.HasSuffix(rel, "_test.star") {
				refs = append(refs, ref(filepath.ToSlash(rel)))
			}
		}
	}
	add(filepath.Dir(module), func(rel string) string { return "./" + rel })
	vendor := filepath.Join(RootOf(module), "vendor")
	packages, _ := os.ReadDir(vendor) // without one, there are no packages
	for _, p := range packages {
		add(filepath.Join(vendor, p.Name()), func(rel string) string { return joinID(p.Name(), rel) })
	}
	return refs
}

// PlaybooksBelow returns the playbooks in a folder and below, without those that Files skips.
// It gives up after some thousand files.
func PlaybooksBelow(dir string) []string {
	var found []string
	visited := 0
	_ = filepath.WalkDir(dir, func(p string, e fs.DirEntry, err error) error {
		visited++
		switch {
		case visited > maxListed:
			return filepath.SkipAll
		case err != nil: // a folder that can't be read has no playbooks
			return nil
		case e.IsDir() && p != dir && isSkipped(e.Name()):
			return filepath.SkipDir
		case !e.IsDir() && path.Ext(p) == ".star" && e.Name() != "orch.mod.star":
			found = append(found, p)
		}
		return nil
	})
	return found
}
