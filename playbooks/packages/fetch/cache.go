package fetch

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"orch/internal/atomicfile"
	"orch/playbooks/packages"
)

// file returns the name of a package in the cache. The same version from another source is another file.
func (c *Client) file(r packages.Requirement) string {
	source := packages.FileHash([]byte(r.Source))
	return filepath.Join(c.Cache, fmt.Sprintf("%s@%s-%.12s.tar.gz", r.Name, r.Version, source))
}

// cached returns a package from the cache, or nil if it isn't there or is corrupt.
func (c *Client) cached(r packages.Requirement) packages.Content {
	if c.Cache == "" {
		return nil
	}
	b, err := os.ReadFile(c.file(r))
	if err != nil {
		return nil
	}
	content, err := packages.Unpack(bytes.NewReader(b), packages.AtTop)
	if err != nil {
		return nil
	}
	return content
}

// writeCache writes a package to the cache. Without one, the next Fetch only takes longer, so it ignores errors.
func (c *Client) writeCache(r packages.Requirement, content packages.Content) {
	if c.Cache != "" && os.MkdirAll(c.Cache, 0o700) == nil {
		_ = atomicfile.WriteCache(c.file(r), packages.Pack(content), 0o600)
	}
}
