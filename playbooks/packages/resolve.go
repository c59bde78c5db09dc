package packages

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// walk is a call of Resolve in progress.
type walk struct {
	root     *File
	versions map[string]string
	load     Load
	found    map[string]*Package
}

// needs visits the packages that a file needs. path has the packages that led to it, the root first.
func (w *walk) needs(f *File, by Requirement, path []string) error {
	for _, r := range f.Needs {
		want, err := applyRootChoices(w.root, r, by)
		if err != nil {
			return err
		}
		if err := w.visit(want, r, by, path); err != nil {
			return err
		}
	}
	return nil
}

// visit adds a package. want is r with the source and version that the root decides.
func (w *walk) visit(want, r, by Requirement, path []string) error {
	byName := by.String()
	if by.Name == "" {
		byName = FileName
	}
	if i := slices.Index(path, r.Name); i >= 0 {
		return fmt.Errorf("packages need one another: %s -> %s", strings.Join(path[i:], " -> "), r.Name)
	}
	version, selected := w.versions[r.Name]
	fixed := want.Override || want.Version == "" // a folder has no version, and an override accepts no newer one
	switch {
	case kindOf(want.Source) == ByHand:
		version = ""
	case !selected, Compare(want.Version, version) > 0, fixed && want.Version != version:
		return StaleError{byName, want, version}
	case !fixed && !isCompatible(want.Version, version):
		return w.disagree(want, byName, version)
	}
	want.Version = version
	if p := w.found[r.Name]; p != nil {
		if !sameSource(p.Source, want.Source) {
			return fmt.Errorf("%s takes %s from %s, and %s from %s: decide with `orch mod get %s@%s SOURCE`",
				byName, r.Name, want.Source, p.By[0].Name, p.Source, r.Name, version)
		}
		p.By = append(p.By, Need{by.Name, r.Version})
		return nil
	}
	file, err := w.load(want)
	if err != nil {
		return err
	}
	w.found[r.Name] = &Package{Requirement: want, Module: file.Module, By: []Need{{by.Name, r.Version}}}
	return w.needs(file, want, append(slices.Clone(path), r.Name))
}

// disagree returns the error for packages that need different major versions.
func (w *walk) disagree(r Requirement, by, version string) error {
	return fmt.Errorf("%s needs %s, and another package needs %s, which may be incompatible: get newer versions of "+
		"both, or choose one in %s with package(%q, version = %q, source = %q, override = True)",
		by, r, version, FileName, r.Name, version, r.Source)
}

// Find returns the package of that name, or nil.
func (g *Graph) Find(name string) *Package {
	i := slices.IndexFunc(g.Packages, func(p Package) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &g.Packages[i]
}

// findPaths searches the graph in breadth, by the packages that need others.
func (g *Graph) findPaths() {
	g.paths[""] = nil
	for level := []string{""}; len(level) > 0; {
		var next []string
		for _, p := range g.Packages {
			if g.paths[p.Name] != nil {
				continue
			}
			for _, by := range p.By {
				if slices.Contains(level, by.Name) {
					g.paths[p.Name] = append(slices.Clone(g.paths[by.Name]), p.Name)
					next = append(next, p.Name)
					break
				}
			}
		}
		level = next
	}
}

// Why returns a line for each package that needs the named one, with the shortest path from the root to it.
func (g *Graph) Why(name string) []string {
	p := g.Find(name)
	if p == nil {
		return nil
	}
	var lines []string
	for _, by := range p.By {
		parts := []string{cmp.Or(g.root, FileName)}
		for _, step := range g.paths[by.Name] {
			parts = append(parts, g.Find(step).String())
		}
		parts = append(parts, Requirement{Name: name, Version: by.Version}.String())
		lines = append(lines, strings.Join(parts, " -> "))
	}
	return lines
}
