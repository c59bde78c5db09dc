package packages

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Load returns the orch.mod.star of a version of a package. Packages without one need nothing: their File is empty.
type Load func(Requirement) (*File, error)

// maxVersions is how many versions of packages Select reads, so that it ends in a reasonable time.
const maxVersions = 1000

// Select returns the version of each package that a build of root may need, by name: minimal version selection, see
// https://research.swtch.com/vgo-mvs. It reads all versions that any of them needs, also those that aren't selected.
func Select(root *File, load Load) (map[string]string, error) {
	versions := map[string]string{}
	type node struct{ need, by Requirement }
	var queue []node
	for _, r := range root.Needs {
		queue = append(queue, node{need: r})
	}
	seen := map[Requirement]bool{}
	for len(queue) > 0 {
		n := queue[0]
		queue = queue[1:]
		r, err := applyRootChoices(root, n.need, n.by)
		isCycle := r.Name == root.Module.Name
		if err != nil || isCycle {
			continue // Resolve reports it, unless it only concerns a version that isn't selected
		}
		if seen[r] {
			continue
		}
		seen[r] = true
		if len(seen) > maxVersions {
			return nil, fmt.Errorf("more than %d versions of packages are needed", maxVersions)
		}
		if old, ok := versions[r.Name]; !ok || Compare(r.Version, old) > 0 {
			versions[r.Name] = r.Version
		}
		f, err := load(r)
		if err != nil {
			return nil, err
		}
		for _, next := range f.Needs {
			queue = append(queue, node{next, r})
		}
	}
	return versions, nil
}

// applyRootChoices returns a requirement with the source and, if it is fixed, the version that the root wants.
// by is the package that needs it, without a name for the root.
func applyRootChoices(root *File, r, by Requirement) (Requirement, error) {
	if by.Name == "" {
		return r, nil
	}
	r.Override = false
	if own, ok := root.Find(r.Name); ok {
		if own.Override || own.Version == "" {
			return own, nil
		}
		r.Source = own.Source
		r.Version = cmp.Or(r.Version, own.Version)
		return r, nil
	}
	switch kindOf(r.Source) {
	case ByHand:
		return r, fmt.Errorf("%s needs the package %s and doesn't say where it is from: "+
			"`orch mod get %s@VERSION SOURCE` adds it", by, r.Name, r.Name)
	case Folder:
		if kindOf(by.Source) != Folder {
			return r, fmt.Errorf("%s needs the package %s from %s, a folder that its author has: "+
				"`orch mod get %s@VERSION SOURCE` takes it from elsewhere", by, r.Name, r.Source, r.Name)
		}
		r.Source = within(by.Source, r.Source)
	}
	return r, nil
}

// Graph is what a build consists of.
type Graph struct {
	Packages []Package // sorted by name
	root     string
	paths    map[string][]string // the shortest path from the root to each package, both included
}

// Package is a selected package.
type Package struct {
	Requirement
	Module Module
	By     []Need // the packages that need it, sorted; the root is first
}

// Need is a package that needs another one.
type Need struct {
	Name    string // "" for the root
	Version string // the oldest version that works
}

// Resolve returns the packages that root needs in the given versions. It returns an error if a version is too old or
// missing, if packages need one another, or if they disagree on a source or on a major version.
func Resolve(root *File, versions map[string]string, load Load) (*Graph, error) {
	w := &walk{root: root, versions: versions, load: load, found: map[string]*Package{}}
	if err := w.needs(root, Requirement{}, []string{root.Module.Name}); err != nil {
		return nil, err
	}
	g := &Graph{root: root.Module.Name, paths: map[string][]string{}}
	for _, p := range w.found {
		slices.SortFunc(p.By, func(a, b Need) int { return strings.Compare(a.Name, b.Name) })
		g.Packages = append(g.Packages, *p)
	}
	slices.SortFunc(g.Packages, func(a, b Package) int { return strings.Compare(a.Name, b.Name) })
	g.findPaths()
	return g, nil
}

// Minimal reports whether each version is the oldest that all packages accept.
func (g *Graph) Minimal() bool {
	for _, p := range g.Packages {
		isNeeded := slices.ContainsFunc(p.By, func(n Need) bool { return n.Version == p.Version })
		if !isNeeded && !p.Override {
			return false
		}
	}
	return true
}

// StaleError reports that versions don't satisfy a file that has changed since they were selected.
type StaleError struct {
	by   string
	need Requirement
	have string // "" if the package isn't selected
}

func (e StaleError) Error() string {
	have := "doesn't have it"
	if e.have != "" {
		have = "has " + e.have
	}
	return fmt.Sprintf("%s needs %s, and %s %s: run `orch mod tidy`", e.by, e.need, SumsName, have)
}
