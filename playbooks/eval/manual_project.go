package eval

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.starlark.net/syntax"

	"orch/builtins"
	"orch/playbooks/packages"
)

// ProjectManual explains the strategies and other public functions of a user's files and packages. It parses them, but
// evaluates nothing.
type ProjectManual struct {
	Dir     string // where names are looked up
	Program Program
}

// IsModuleName reports whether name is for ProjectManual.Doc: FILE.star, @PACKAGE or @PACKAGE//FILE.star, and
// optionally :FUNCTION.
func IsModuleName(name string) bool {
	return strings.HasPrefix(name, "@") || strings.HasSuffix(name, ".star") || strings.Contains(name, ".star:")
}

// Doc returns the manual of the functions of a file or a package, or of one of them; see IsModuleName.
func (m ProjectManual) Doc(name string) (string, error) {
	module, function, ok := cutStrategy(name)
	if !ok || !IsModuleName(module) {
		module, function = name, ""
	}
	funcs, err := m.funcsOf(module)
	if err != nil {
		return "", err
	}
	if len(funcs) == 0 {
		return "", fmt.Errorf("%s defines no public function", module)
	}
	if function == "" {
		return manualOf(funcs), nil
	}
	if found := named(funcs, function); len(found) > 0 {
		return manualOf(found), nil
	}
	var names []string
	for _, f := range funcs {
		names = append(names, f.def.Name.Name)
	}
	if hint := builtins.Suggest(function, names); hint != "" {
		return "", fmt.Errorf("%s has no function %q; %s", module, function, hint)
	}
	return "", fmt.Errorf("%s has no function %q, only %s", module, function, strings.Join(names, ", "))
}

// Find returns the manual of the functions with a name among those of List, or "". err is as for List.
func (m ProjectManual) Find(name string) (string, error) {
	funcs, err := m.reachable()
	return manualOf(named(funcs, name)), err
}

// List returns a line for each public function of the files in the folder, of the files that they load, and of all
// packages. The error names files that can't be read; the list has the others.
func (m ProjectManual) List() (string, error) {
	funcs, err := m.reachable()
	return listOf(funcs), err
}

// funcsOf returns the public functions of a file or a package.
func (m ProjectManual) funcsOf(module string) ([]libraryFunc, error) {
	if !strings.HasPrefix(module, "@") {
		return m.funcsOfFile(module)
	}
	src, _, err := openRoot(filepath.Join(m.Dir, packages.FileName), m.Program)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	ids, err := modulesNamed(src, module)
	if err != nil {
		return nil, err
	}
	var all []libraryFunc
	for _, id := range ids {
		funcs, _, err := readFuncs(src, id)
		if err != nil {
			return nil, err
		}
		all = append(all, funcs...)
	}
	return all, nil
}

// modulesNamed returns the id of "@PACKAGE//FILE.star", or those of all modules of "@PACKAGE".
func modulesNamed(src *diskSource, name string) ([]string, error) {
	pkg, file, _ := strings.Cut(name[1:], "//")
	if file != "" {
		id, err := resolveLoad("", name)
		return []string{id}, err
	}
	ids, err := packageModules(src, pkg)
	if err == nil && len(ids) == 0 {
		return nil, fmt.Errorf("there is no package %q with playbooks here; `orch mod ls` lists the packages", pkg)
	}
	return ids, err
}

// funcsOfFile returns the public functions of a file on disk, as a playbook in the folder would load them.
func (m ProjectManual) funcsOfFile(file string) ([]libraryFunc, error) {
	onDisk := file
	if !filepath.IsAbs(file) {
		onDisk = filepath.Join(m.Dir, file)
	}
	src, id, err := openDisk(onDisk, m.Program)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	funcs, _, err := readFuncs(src, id)
	for i := range funcs {
		if filepath.IsLocal(file) {
			funcs[i].file = "./" + filepath.ToSlash(filepath.Clean(file))
		}
	}
	return funcs, err
}

// reachable returns the functions of List.
func (m ProjectManual) reachable() (all []libraryFunc, problems error) {
	src, manifest, err := openRoot(filepath.Join(m.Dir, packages.FileName), m.Program)
	if errors.Is(err, fs.ErrPermission) { // a folder that the user can't read has nothing of theirs
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer src.Close()
	entries, problems := fs.ReadDir(src.root.FS(), path.Dir(manifest))
	var todo []string
	for _, e := range entries {
		if !e.IsDir() && isModuleFile(e.Name()) {
			todo = append(todo, path.Join(path.Dir(manifest), e.Name()))
		}
	}
	if _, err := src.root.Stat(packages.SumsName); err == nil {
		pinned, err := packageModules(src, "")
		todo = append(todo, pinned...)
		problems = errors.Join(problems, err)
	}
	for i := 0; i < len(todo); i++ {
		funcs, loads, err := readFuncs(src, todo[i])
		all = append(all, funcs...)
		problems = errors.Join(problems, err)
		for _, id := range loads {
			if pkg, _ := splitID(id); pkg == "" && !slices.Contains(todo, id) {
				todo = append(todo, id)
			}
		}
	}
	return all, problems
}

// isModuleFile reports whether a file is one that playbooks may load.
func isModuleFile(name string) bool {
	return strings.HasSuffix(name, ".star") && !strings.HasSuffix(name, "_test.star") &&
		path.Base(name) != packages.FileName
}

// packageModules returns the ids of the modules of a package or, if pkg is "", of all that orch.sum pins.
func packageModules(src *diskSource, pkg string) ([]string, error) {
	if pkg == "orch" {
		return slices.Sorted(maps.Keys(LibraryFiles())), nil
	}
	m, err := readManifest(src)
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(m.sums.Files)) {
		owner, file := splitID(id)
		if (pkg == "" || owner == pkg) && isModuleFile(file) {
			ids = append(ids, id)
		}
	}
	return ids, m.noSums
}

// readFuncs returns the public functions of a module, and the ids of the modules that it loads.
func readFuncs(src source, id string) (funcs []libraryFunc, loads []string, err error) {
	text, err := src.read(id)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read %s: %w", id, err)
	}
	file, err := parse(id, text)
	if err != nil {
		return nil, nil, newError(sources{id: text}, diagnosticsOf(err))
	}
	for _, stmt := range file.Stmts {
		if load, ok := stmt.(*syntax.LoadStmt); ok {
			if loaded, err := resolveLoad(id, load.ModuleName()); err == nil { // an evaluation reports the others
				loads = append(loads, loaded)
			}
		}
	}
	ref := id
	if pkg, _ := splitID(id); pkg == "" {
		ref = "//" + id
	}
	return publicFuncs(ref, textOf(text), file), loads, nil
}

// named returns the functions with a name.
func named(funcs []libraryFunc, name string) []libraryFunc {
	return slices.DeleteFunc(slices.Clone(funcs), func(f libraryFunc) bool { return f.def.Name.Name != name })
}
