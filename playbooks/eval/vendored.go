package eval

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"go.starlark.net/syntax"

	"orch/internal/sizelimit"
	"orch/playbooks/packages"
)

// manifest is the content of orch.mod.star and orch.sum. A package's files are in
// vendor/NAME beside them.
type manifest struct {
	file    *packages.File
	sums    *packages.Sums
	noSums  error            // why orch.sum can't be read, if it can't
	checked map[string]error // results of checkHost
	whole   map[string]error // results of checkPackage
}

func readManifest(d *diskSource) (*manifest, error) {
	text, err := d.file(packages.FileName)
	if err != nil {
		return nil, fmt.Errorf("packages are declared in orch.mod.star: %w; `orch mod init` creates it", err)
	}
	m := &manifest{checked: map[string]error{}, whole: map[string]error{}}
	if m.file, err = packages.Parse(packages.FileName, text); err != nil {
		return nil, err
	}
	sums, err := d.file(packages.SumsName)
	if err != nil {
		m.noSums = fmt.Errorf("packages are pinned in orch.sum: %w; `orch mod tidy` writes it", err)
	}
	m.sums, err = packages.ParseSums(sums)
	return m, err
}

// checkRoot returns an error if the playbooks of a root need a newer orch. Other errors
// of its orch.mod.star matter once a package is loaded.
func checkRoot(d *diskSource) error {
	text, err := d.file(packages.FileName)
	if err != nil {
		return nil
	}
	f, _ := packages.Parse(packages.FileName, text)
	if f == nil {
		return nil
	}
	name := cmp.Or(f.Module.Name, "the playbook")
	f.Module.Name = "" // there is no older version to get
	return d.program.Host().Check(name, f.Module)
}

// read returns a file of a package, which the root or another package needs.
func (m *manifest) read(d *diskSource, pkg, file string) ([]byte, error) {
	need, declared := m.file.Find(pkg)
	if _, selected := m.sums.Packages[pkg]; !declared && !selected {
		return nil, fmt.Errorf("orch.mod.star has no package(%q): `orch mod get %s SOURCE` adds it", pkg, pkg)
	}
	if m.noSums != nil {
		return nil, m.noSums
	}
	if declared {
		if err := m.sums.Satisfy(need); err != nil {
			return nil, err
		}
	}
	if err := m.checkHost(d, pkg); err != nil {
		return nil, err
	}
	return m.pinned(d, pkg, file)
}

// checkHost returns an error if a package needs a newer orch.
func (m *manifest) checkHost(d *diskSource, pkg string) error {
	if err, known := m.checked[pkg]; known {
		return err
	}
	err := m.checkRequirements(d, pkg)
	m.checked[pkg] = err
	return err
}

// checkRequirements is checkHost without the cache.
func (m *manifest) checkRequirements(d *diskSource, pkg string) error {
	if m.sums.Files[packages.FileID(pkg, packages.FileName)] == "" {
		return nil // a package without an orch.mod.star requires nothing
	}
	text, err := m.pinned(d, pkg, packages.FileName)
	if err != nil {
		return err
	}
	need := packages.Requirement{Name: pkg, Version: m.sums.Packages[pkg].Version}
	f, err := d.program.Host().Parse(joinID(pkg, packages.FileName), text, need)
	if err != nil {
		return err
	}
	return d.program.Host().Check(need.String(), f.Module)
}

// pinned returns a file whose hash is in orch.sum.
func (m *manifest) pinned(d *diskSource, pkg, file string) ([]byte, error) {
	restore := m.remedy(pkg)
	want, ok := m.sums.Files[packages.FileID(pkg, file)]
	b, err := d.file(path.Join("vendor", pkg, file))
	switch {
	case err != nil && ok:
		return nil, fmt.Errorf("vendor/%s/%s: %w; %s", pkg, file, err, restore)
	case err != nil:
		return nil, fmt.Errorf("vendor/%s/%s: %w", pkg, file, err)
	case !ok:
		return nil, errors.New("orch.sum doesn't pin it: " + restore)
	}
	if got := packages.FileHash(b); got != want {
		return nil, fmt.Errorf("vendor/%s/%s was changed: orch.sum pins %.12s, but it has %.12s; %s",
			pkg, file, want, got, restore)
	}
	return b, nil
}

// checkPackage returns an error unless the folder of a package that was loaded has the files that orch.sum pins.
func (d *diskSource) checkPackage(pkg string) error {
	if d.mod == nil || pkg == "orch" {
		return errors.New("it has no folder in vendor")
	}
	err, known := d.mod.whole[pkg]
	if !known {
		var content packages.Content
		if content, err = d.packageContent(pkg); err == nil {
			err = d.mod.sums.Check(pkg, content)
		}
		if err != nil {
			err = fmt.Errorf("%w; %s", err, d.mod.remedy(pkg))
		}
		d.mod.whole[pkg] = err
	}
	return err
}

// packageContent reads the files of a package in vendor. They don't become part of the bundle.
func (d *diskSource) packageContent(pkg string) (packages.Content, error) {
	var b packages.Builder
	dir := path.Join("vendor", pkg)
	err := fs.WalkDir(d.root.FS(), dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || packages.IsIgnored(strings.TrimPrefix(name, dir+"/")) {
			return err
		}
		if !e.Type().IsRegular() {
			return fmt.Errorf("%s is not a regular file", name)
		}
		f, err := d.root.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		return b.Add(strings.TrimPrefix(name, dir+"/"), f)
	})
	return b.Content, err
}

// remedy says what to do about a file of a package that isn't as pinned.
func (m *manifest) remedy(pkg string) string {
	if _, fetched := m.sums.Packages[pkg]; fetched {
		return "`orch mod vendor` restores it"
	}
	return "if that is right, `orch mod tidy` pins it"
}

// LoadedPackages returns the names of the packages that the playbooks below a folder load or
// read files of, sorted.
func LoadedPackages(dir string) ([]string, error) {
	files, err := Files([]string{dir}, ".star")
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, file := range files {
		text, err := sizelimit.Text.ReadFile(file)
		if err != nil {
			return nil, err
		}
		tree, err := parse(file, text)
		if err != nil {
			return nil, newError(sources{file: text}, diagnosticsOf(err))
		}
		for _, s := range nodesOf[*syntax.Literal](tree) {
			if s.Token == syntax.STRING {
				pkg, _ := splitID(s.Value.(string))
				names[pkg] = true
			}
		}
	}
	maps.DeleteFunc(names, func(name string, _ bool) bool { return name == "orch" || !packages.ValidName(name) })
	return slices.Sorted(maps.Keys(names)), nil
}
