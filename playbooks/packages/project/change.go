package project

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
)

// Change is a package that was added, updated or removed.
type Change struct {
	Name     string
	Old, New string // versions; "" for folders
	Kind     string // "added", "updated", "removed"
	By       []packages.Need
}

// Result is what a command has done.
type Result struct {
	Graph   *packages.Graph // all packages that are needed now
	Changes []Change        // sorted by name
}

// options say what apply does with packages that were changed by hand.
type options struct {
	repin   bool // accept the files of packages without a source
	restore bool // replace the files of the others
}

// apply makes orch.mod.star, orch.sum and vendor/ what f needs.
func (p *Project) apply(ctx context.Context, f *packages.File, o options) (*Result, error) {
	g, err := p.resolve(ctx, f)
	if err != nil {
		return nil, err
	}
	sums := &packages.Sums{Files: map[string]string{}, Packages: map[string]packages.Pin{}}
	fetched := map[string]packages.Content{}
	for _, need := range g.Packages {
		if err := p.Host.Check(need.String(), need.Module); err != nil {
			return nil, err
		}
		c, err := p.content(ctx, need.Requirement)
		if err != nil {
			return nil, err
		}
		if need.Source == "" {
			// A package without a source keeps its pins until `orch mod tidy`, so that edits are noticed.
			keepsOldPins := !o.repin && sums.Copy(need.Name, p.sums)
			if !keepsOldPins {
				sums.Add(need.Name, c)
			}
			continue
		}
		sums.Add(need.Name, c)
		sums.Packages[need.Name] = packages.Pin{Version: need.Version, Hash: c.Hash()}
		fetched[need.Name] = c
	}
	if err := p.commit(f, sums, fetched, o.restore); err != nil {
		return nil, err
	}
	return &Result{g, p.compare(g, sums)}, nil
}

// compare returns the changes that new sums mean, sorted by name.
func (p *Project) compare(g *packages.Graph, sums *packages.Sums) []Change {
	var all []Change
	for _, need := range g.Packages {
		pin, pinned := sums.Packages[need.Name]
		if !pinned {
			continue // it has no source, so orch mod never changes it
		}
		switch old, known := p.sums.Packages[need.Name]; {
		case !known:
			all = append(all, Change{Name: need.Name, New: pin.Version, Kind: "added", By: need.By})
		case old != pin:
			all = append(all, Change{Name: need.Name, Old: old.Version, New: pin.Version, Kind: "updated", By: need.By})
		}
	}
	for name, old := range p.sums.Packages {
		if g.Find(name) == nil {
			all = append(all, Change{Name: name, Old: old.Version, Kind: "removed"})
		}
	}
	slices.SortFunc(all, func(a, b Change) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// commit writes all that changed: first the new packages beside the old ones, so that little can fail later. Packages
// whose pins are the same stay as they are, unless restore is set or they are missing.
func (p *Project) commit(f *packages.File, sums *packages.Sums, all map[string]packages.Content, restore bool) error {
	t, err := newTransaction(p.Dir)
	if err != nil {
		return err
	}
	defer t.end()
	// Another command may have changed the project before this one got the lock.
	now, err := Open(p.Dir, p.Host, *p.Client)
	if err != nil || !bytes.Equal(now.text, p.text) || !bytes.Equal(now.sums.Format(), p.sums.Format()) {
		return errors.Join(err, fmt.Errorf("%s was changed in the meantime: run the command again", packages.FileName))
	}
	for name, c := range all {
		old, err := fetch.ReadFolder(p.vendor(name))
		isVendored := err == nil
		if isVendored && old.Hash() == c.Hash() {
			continue
		}
		if isVendored && !restore {
			oldPin, wasPinned := p.sums.Packages[name]
			if oldPin == sums.Packages[name] {
				continue // it was edited by hand, and this command leaves its pin alone
			}
			if !wasPinned {
				return fmt.Errorf("vendor/%s has other files, which orch mod didn't write: move the folder away, "+
					"or let `orch mod vendor` replace it", name)
			}
		}
		if err := fetch.WriteFolder(t.staged(name), c); err != nil {
			return err
		}
		t.exchange(name)
	}
	for name := range p.sums.Packages {
		need, isDeclared := f.Find(name)
		isKeptByHand := isDeclared && need.Source == ""
		if all[name] == nil && !isKeptByHand {
			t.remove(name)
		}
	}
	t.write(packages.SumsName, sums.Format())
	if text := f.Format(); !bytes.Equal(text, p.file.Format()) {
		t.write(packages.FileName, text)
	}
	return t.commit()
}
