package build

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/engine/spec"
	"orch/internal/atomicfile"
	"orch/internal/sizelimit"
	"orch/playbooks"
)

// unpackLibrary writes a context of the library to the user's cache, and returns its folder. That is named after the
// contents, so several versions of orch can build at once. Rights are part of an image's source, so they are fixed.
func unpackLibrary(context string) (string, error) {
	files := playbooks.LibraryFolder(strings.TrimPrefix(context, spec.LibraryPrefix))
	if len(files) == 0 {
		return "", fmt.Errorf("this version of orch has no folder %s", context)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("cannot unpack %s: %w", context, err)
	}
	var fields []string
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fields = append(fields, name, string(files[name]))
	}
	dir := filepath.Join(cache, "orch", "context-"+digest(fields...))
	for name, content := range files {
		if err := unpackFile(filepath.Join(dir, filepath.FromSlash(name)), content); err != nil {
			return "", fmt.Errorf("cannot unpack %s: %w; set XDG_CACHE_HOME to a folder that you can write to",
				context, err)
		}
	}
	return dir, nil
}

// unpackFile leaves a file alone if it is right, because a new time would look like a change to a running build.
func unpackFile(path string, content []byte) error {
	if old, err := sizelimit.Text.ReadFile(path); err == nil && bytes.Equal(old, content) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.WriteFile(path, content, 0o600)
}
