package eval

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"slices"
	"strings"

	"orch/engine/api"
)

// BundleHash identifies a bundle: a SHA-256 in hex over its root's path and
// then each file's path and content, by path, each preceded by its length as
// 8 bytes, big-endian.
func BundleHash(b *api.Bundle) string {
	h := sha256.New()
	writeWithLength(h, []byte(b.Root))
	for _, f := range sortedFiles(b.Files) {
		writeWithLength(h, []byte(f.Path))
		writeWithLength(h, f.Content)
	}
	return hex.EncodeToString(h.Sum(nil))
}

// hashOf returns the hash that a bundle carries, or computes it if there is none.
func hashOf(b *api.Bundle) string {
	if b.Hash != "" {
		return b.Hash
	}
	return BundleHash(b)
}

func writeWithLength(h hash.Hash, b []byte) {
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(b))))
	h.Write(b)
}

func sortedFiles(files []*api.BundleFile) []*api.BundleFile {
	return slices.SortedFunc(slices.Values(files), func(a, b *api.BundleFile) int {
		return strings.Compare(a.Path, b.Path)
	})
}

func newBundle(root string, files map[string][]byte) *api.Bundle {
	b := &api.Bundle{Root: root}
	for path, content := range files {
		b.Files = append(b.Files, &api.BundleFile{Path: path, Content: content})
	}
	b.Files = sortedFiles(b.Files)
	b.Hash = BundleHash(b)
	return b
}
