package project

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"orch/internal/sizelimit"
	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
)

// Get adds a package to orch.mod.star, or changes its version or source. version "" is the newest one; source "" is the
// one that the package has already.
func (p *Project) Get(ctx context.Context, name, version, source string) (*Result, error) {
	if !packages.ValidName(name) {
		return nil, fmt.Errorf("%q can't be the name of a package: use up to 63 of a-z, 0-9, ., - and _", name)
	}
	version = strings.TrimPrefix(version, "v")
	source = withVersionPlaceholder(source, version)
	f := p.file.Clone()
	need, known := f.Find(name)
	if source == "" {
		source = need.Source
		if !known {
			source = p.sourceOf(ctx, name)
		}
		if source == "" {
			return nil, fmt.Errorf("say where %s is from: `orch mod get %s SOURCE`, a git repository, a registry, an "+
				"archive or a folder", name, name)
		}
	}
	kind, err := packages.KindOf(source)
	if err != nil {
		return nil, err
	}
	if version == "" && kind != packages.Folder {
		all, err := p.Client.Versions(ctx, source)
		if err != nil {
			return nil, err
		}
		version = packages.Latest(all)
		if version == "" {
			return nil, fmt.Errorf("%s has no versions: its tags must be like v1.2.0, or 1.2.0 in a registry", source)
		}
	}
	need = packages.Requirement{Name: name, Version: version, Source: source, Override: need.Override}
	if err := need.Check(); err != nil {
		return nil, err
	}
	f.Set(need)
	return p.apply(ctx, f, options{})
}

// withVersionPlaceholder turns the address of one version's archive, such as acme-1.4.0.tar.gz, into the pattern for
// all versions. It leaves other sources as they are.
func withVersionPlaceholder(source, version string) string {
	if version == "" || !strings.Contains(source, "://") {
		return source
	}
	pattern := strings.ReplaceAll(source, version, packages.Placeholder)
	if kind, err := packages.KindOf(pattern); err != nil || kind != packages.Archive {
		return source
	}
	return pattern
}

// sourceOf returns the source of a package that only others need, or "".
func (p *Project) sourceOf(ctx context.Context, name string) string {
	if _, ok := p.sums.Packages[name]; !ok {
		return ""
	}
	g, err := p.resolve(ctx, p.file)
	if err != nil || g.Find(name) == nil {
		return ""
	}
	return g.Find(name).Source
}

// Remove removes a package from orch.mod.star. It stays in vendor/ while others need it.
func (p *Project) Remove(ctx context.Context, name string) (*Result, error) {
	f := p.file.Clone()
	if _, ok := f.Find(name); !ok {
		return nil, fmt.Errorf("%s has no package(%q)", packages.FileName, name)
	}
	f.Remove(name)
	return p.apply(ctx, f, options{})
}

// Tidy removes packages that no playbook loads and adds those that playbooks load and only other packages need. loaded
// has the names of all that the folder's playbooks load. It accepts the files of packages that are kept by hand.
func (p *Project) Tidy(ctx context.Context, loaded []string) (*Result, error) {
	f := p.file.Clone()
	for _, need := range p.file.Needs {
		if !slices.Contains(loaded, need.Name) && !need.Override {
			f.Remove(need.Name)
		}
	}
	var missing []string
	for _, name := range loaded {
		if _, ok := f.Find(name); ok {
			continue
		}
		g, err := p.resolve(ctx, p.file)
		if err != nil {
			return nil, err
		}
		if need := g.Find(name); need != nil {
			f.Set(need.Requirement)
			continue
		}
		missing = append(missing, fmt.Sprintf("`orch mod get %s SOURCE`", name))
	}
	if len(missing) > 0 {
		return nil, fmt.Errorf("playbooks load packages that aren't declared: %s", strings.Join(missing, ", "))
	}
	return p.apply(ctx, f, options{repin: true})
}

// Vendor writes all packages to vendor/ as orch.sum pins them, also those that were changed there.
func (p *Project) Vendor(ctx context.Context) (*Result, error) {
	return p.apply(ctx, p.file, options{restore: true})
}

// Verify checks that the packages in vendor/ have exactly the files that orch.sum pins, and that they are those that
// orch.mod.star needs. It uses neither network nor cache. It returns how many packages there are.
func (p *Project) Verify() (int, error) {
	g, err := p.vendored()
	if err != nil {
		return 0, err
	}
	var all []error
	for _, need := range g.Packages {
		c, err := fetch.ReadFolder(p.vendor(need.Name))
		if err == nil {
			err = p.sums.Check(need.Name, c)
		}
		if pin := p.sums.Packages[need.Name]; err == nil && need.Source != "" && c.Hash() != pin.Hash {
			err = fmt.Errorf("%s pins %s as %s, but its files as %s: run `orch mod vendor`",
				packages.SumsName, need, pin.Hash, c.Hash())
		}
		all = append(all, err, p.Host.Check(need.String(), need.Module))
	}
	for name := range p.sums.Packages {
		if g.Find(name) == nil {
			all = append(all, fmt.Errorf("%s pins %s, which nothing needs: run `orch mod tidy`",
				packages.SumsName, name))
		}
	}
	return len(g.Packages), errors.Join(all...)
}

// vendored returns the packages that are needed, by reading vendor/ only.
func (p *Project) vendored() (*packages.Graph, error) {
	return packages.Resolve(p.file, p.sums.Versions(), func(r packages.Requirement) (*packages.File, error) {
		text, err := sizelimit.Text.ReadFile(p.vendor(r.Name) + "/" + packages.FileName)
		if errors.Is(err, fs.ErrNotExist) {
			if _, err := os.Stat(p.vendor(r.Name)); err != nil {
				return nil, fmt.Errorf("vendor/%s is missing: run `orch mod vendor`", r.Name)
			}
			return &packages.File{}, nil
		}
		if err != nil {
			return nil, err
		}
		return p.Host.Parse("vendor/"+r.Name+"/"+packages.FileName, text, r)
	})
}

// Why returns a line for each package that needs the named one.
func (p *Project) Why(name string) ([]string, error) {
	g, err := p.vendored()
	if err != nil {
		return nil, err
	}
	if lines := g.Why(name); lines != nil {
		return lines, nil
	}
	return nil, fmt.Errorf("nothing needs a package %q", name)
}

// Listed is a selected package and, if asked for, its newest version.
type Listed struct {
	Name    string `json:"name"`
	Version string `json:"version,omitempty"`
	Source  string `json:"source,omitempty"`
	Direct  bool   `json:"direct"`           // orch.mod.star has it
	Newest  string `json:"newest,omitempty"` // "" if there is no newer one
	Problem string `json:"problem,omitempty"`
}

// List returns all packages. newest asks their sources for newer versions; those that don't answer have a Problem.
func (p *Project) List(ctx context.Context, newest bool) ([]Listed, error) {
	g, err := p.vendored()
	if err != nil {
		return nil, err
	}
	all := []Listed{}
	for _, need := range g.Packages {
		l := Listed{Name: need.Name, Version: need.Version, Source: need.Source, Direct: need.By[0].Name == ""}
		if kind, _ := packages.KindOf(need.Source); newest && (kind == packages.Git || kind == packages.OCI) {
			versions, err := p.Client.Versions(ctx, need.Source)
			if err != nil {
				l.Problem = err.Error()
			}
			if v := packages.Latest(versions); packages.Compare(v, need.Version) > 0 {
				l.Newest = v
			}
		}
		all = append(all, l)
	}
	return all, nil
}
