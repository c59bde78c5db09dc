// Package project changes the packages of a folder of playbooks: orch.mod.star, orch.sum and vendor/. A change happens
// as a whole or not at all. Processes that change the same folder wait for one another.
package project

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"orch/internal/sizelimit"
	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
)

// Project is the folder of an orch.mod.star.
type Project struct {
	Dir    string
	Host   packages.Host // selected packages must work with it
	Client *fetch.Client

	text []byte // of orch.mod.star
	file *packages.File
	sums *packages.Sums // as they are on disk
	read map[packages.Requirement]packages.Content
}

// Open reads the orch.mod.star of dir or its nearest parent that has one. The project fetches packages with c.
func Open(dir string, host packages.Host, c fetch.Client) (*Project, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	for at := dir; ; at = filepath.Dir(at) {
		text, err := sizelimit.Text.ReadFile(filepath.Join(at, packages.FileName))
		switch {
		case errors.Is(err, fs.ErrNotExist) && at == filepath.Dir(at):
			return nil, fmt.Errorf("there is no %s in %s or above: `orch mod init` creates one", packages.FileName, dir)
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			return nil, err
		}
		c.Root = at
		p := &Project{Dir: at, Host: host, Client: &c, text: text, read: map[packages.Requirement]packages.Content{}}
		if p.file, err = packages.Parse(packages.FileName, text); err != nil {
			return nil, err
		}
		p.sums, err = readSums(at)
		return p, err
	}
}

func readSums(dir string) (*packages.Sums, error) {
	text, err := sizelimit.Text.ReadFile(filepath.Join(dir, packages.SumsName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return packages.ParseSums(text)
}

// Init creates an orch.mod.star in dir. name may be "": then it is that of the folder.
func Init(dir, name string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	if name == "" {
		name = filepath.Base(dir)
		if !packages.ValidName(name) {
			return "", fmt.Errorf("the folder's name %q can't be that of a package: `orch mod init NAME`", name)
		}
	}
	if !packages.ValidName(name) {
		return "", fmt.Errorf("%q can't be the name of a package: use up to 63 of a-z, 0-9, ., - and _", name)
	}
	path := filepath.Join(dir, packages.FileName)
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return "", fmt.Errorf("%s is already there", path)
	}
	if err != nil {
		return "", err
	}
	_, err = f.Write(packages.NewFile(name).Format())
	return name, errors.Join(err, f.Close())
}

// File returns the project's orch.mod.star. Callers must not change it.
func (p *Project) File() *packages.File { return p.file }

// vendor returns the folder of a package, or that of all for "".
func (p *Project) vendor(name string) string { return filepath.Join(p.Dir, "vendor", name) }

// content returns the files of a package: from vendor/ if they are what orch.sum pins, or else from its source.
func (p *Project) content(ctx context.Context, r packages.Requirement) (packages.Content, error) {
	r.Override = false // it doesn't affect the content, so it must not be part of the cache's key
	if c := p.read[r]; c != nil {
		return c, nil
	}
	c, err := p.find(ctx, r)
	if err == nil {
		p.read[r] = c
	}
	return c, err
}

func (p *Project) find(ctx context.Context, r packages.Requirement) (packages.Content, error) {
	kind, err := packages.KindOf(r.Source)
	if err != nil {
		return nil, err
	}
	if kind == packages.ByHand {
		c, err := fetch.ReadFolder(p.vendor(r.Name))
		if err != nil {
			return nil, fmt.Errorf("package(%q) has no source, so its files must be in vendor/%s: %w",
				r.Name, r.Name, err)
		}
		return c, nil
	}
	pin, ok := p.sums.Packages[r.Name]
	if !ok || pin.Version != r.Version {
		return p.Client.Fetch(ctx, r, "")
	}
	vendored, err := fetch.ReadFolder(p.vendor(r.Name))
	intact := err == nil && vendored.Hash() == pin.Hash
	if kind == packages.Folder { // it may have changed, or be on another machine
		c, err := p.Client.Fetch(ctx, r, "")
		if errors.Is(err, fs.ErrNotExist) && intact {
			return vendored, nil
		}
		return c, err
	}
	if intact {
		return vendored, nil
	}
	return p.Client.Fetch(ctx, r, pin.Hash)
}

// resolve returns the packages that f needs. If those of orch.sum still fit, it reads no others.
func (p *Project) resolve(ctx context.Context, f *packages.File) (*packages.Graph, error) {
	load := func(r packages.Requirement) (*packages.File, error) {
		c, err := p.content(ctx, r)
		if err != nil {
			return nil, err
		}
		return c.File(r, p.Host)
	}
	if g, err := packages.Resolve(f, p.sums.Versions(), load); err == nil && g.Minimal() {
		return g, nil
	}
	versions, err := packages.Select(f, load)
	if err != nil {
		return nil, err
	}
	return packages.Resolve(f, versions, load)
}
