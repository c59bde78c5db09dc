// Package fetch gets packages from git repositories, OCI registries, archives and folders, and publishes them. What it
// has fetched stays in a cache. A Client may be used by several goroutines.
package fetch

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"orch/playbooks/packages"
)

// Client fetches packages. Its zero value works, without a cache.
type Client struct {
	Cache   string            // folder for fetched packages; "": none
	Offline bool              // use only the cache and folders
	Mirrors []packages.Mirror // where to fetch from instead
	Root    string            // folder that the sources of folders are relative to; "": the current one
	Starts  func(what string) // called before each package that isn't in the cache is fetched; may be nil

	Transport http.RoundTripper // for archives and registries; nil: http.DefaultTransport
}

// errOffline is the error of everything that needs the network if Offline is set.
var errOffline = errors.New("it isn't in the cache, and --offline is set")

// Fetch returns the content of a package. If pinned isn't "", it is the expected hash, and other content is refused
// with a packages.TamperedError.
func (c *Client) Fetch(ctx context.Context, r packages.Requirement, pinned string) (packages.Content, error) {
	kind, err := packages.KindOf(r.Source)
	if err != nil {
		return nil, err
	}
	if kind == packages.Folder {
		content, err := ReadFolder(c.path(r.Source))
		if err != nil {
			return nil, fmt.Errorf("cannot read the package %s: %w", r.Name, err)
		}
		return content, nil
	}
	cached := c.cached(r)
	if cached != nil && (pinned == "" || cached.Hash() == pinned) {
		return cached, nil
	}
	address := packages.Mirrored(r.Source, c.Mirrors)
	if c.Starts != nil && !c.Offline {
		c.Starts(fmt.Sprintf("%s from %s", r, address))
	}
	content, err := c.get(ctx, address, r.Version)
	if err != nil {
		return nil, fmt.Errorf("cannot fetch %s from %s: %w", r, address, err)
	}
	if got := content.Hash(); pinned != "" && got != pinned {
		return nil, packages.TamperedError{Package: r, Want: pinned, Got: got}
	}
	c.writeCache(r, content)
	return content, nil
}

func (c *Client) get(ctx context.Context, address, version string) (packages.Content, error) {
	if c.Offline {
		return nil, errOffline
	}
	kind, err := packages.KindOf(address)
	if err != nil {
		return nil, err
	}
	switch kind {
	case packages.Git:
		return gitContent(ctx, address, version)
	case packages.OCI:
		return c.ociContent(ctx, address, version)
	case packages.Archive:
		return c.archiveContent(ctx, address, version)
	}
	return nil, errors.New("a mirror must be a repository, a registry or an archive")
}

// Versions returns the versions that a source has, in any order.
func (c *Client) Versions(ctx context.Context, source string) ([]string, error) {
	address := packages.Mirrored(source, c.Mirrors)
	kind, err := packages.KindOf(address)
	if err != nil {
		return nil, err
	}
	var all []string
	switch {
	case c.Offline:
		err = errors.New("--offline is set")
	case kind == packages.Git:
		all, err = gitVersions(ctx, address)
	case kind == packages.OCI:
		all, err = c.ociVersions(ctx, address)
	case kind == packages.Archive:
		err = errors.New("an archive has no list of versions: name one, as in `orch mod get NAME@1.2.0`")
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list the versions of %s: %w", address, err)
	}
	return all, nil
}
