package project

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"orch/internal/atomicfile"
	"orch/playbooks/packages"
	"orch/playbooks/packages/fetch"
)

// Publish writes the project as a package to oci://HOST/REPOSITORY or to an archive, whose name may have the version as
// {version}. It returns where the package is.
func (p *Project) Publish(ctx context.Context, target string) (string, error) {
	m := p.file.Module
	if m.Version == "" {
		return "", fmt.Errorf(`%s has no version to publish: add module(%q, version = "1.0.0")`, packages.FileName,
			cmp.Or(m.Name, filepath.Base(p.Dir)))
	}
	for _, need := range p.file.Needs {
		if need.Version == "" {
			return "", fmt.Errorf("%s needs the package %s without a version, which others can't fetch: "+
				"publish it first, then `orch mod get %s@VERSION SOURCE`", m.Name, need.Name, need.Name)
		}
	}
	if err := p.Host.Check(m.Name, packages.Module{Orch: m.Orch, Ops: m.Ops}); err != nil {
		return "", err
	}
	c, err := fetch.ReadFolder(p.Dir)
	if err != nil {
		return "", err
	}
	if _, err := c.File(packages.Requirement{Name: m.Name, Version: m.Version}, p.Host); err != nil {
		return "", err
	}
	target = strings.ReplaceAll(target, packages.Placeholder, m.Version)
	if strings.HasPrefix(target, "oci://") {
		if err := p.Client.Push(ctx, target, m, c); err != nil && !errors.Is(err, fetch.ErrPublished) {
			return "", fmt.Errorf("cannot publish %s %s to %s: %w", m.Name, m.Version, target, err)
		}
		return target + ":" + m.Version, nil
	}
	isArchive := strings.HasSuffix(target, ".tar.gz") || strings.HasSuffix(target, ".tgz")
	if strings.Contains(target, "://") || !isArchive {
		return "", fmt.Errorf("cannot publish to %q: write oci://HOST/REPOSITORY or the name of a .tar.gz file. "+
			"A git repository is published by a tag: `git tag v%s && git push --tags`", target, m.Version)
	}
	abs, err := filepath.Abs(target)
	if err != nil {
		return "", err
	}
	if inside, err := filepath.Rel(p.Dir, abs); err == nil && filepath.IsLocal(inside) && !packages.IsIgnored(inside) {
		return "", fmt.Errorf("%s would be a part of the package itself: write it elsewhere, such as ../%s",
			target, filepath.Base(target))
	}
	if old, err := os.ReadFile(target); err == nil && string(old) != string(packages.Pack(c)) {
		return "", fmt.Errorf("%s is there with another content, and published versions don't change: "+
			"raise the version in %s, or remove the file", target, packages.FileName)
	}
	return target, atomicfile.WriteFile(target, packages.Pack(c), 0o644)
}
