package build

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"

	"orch/internal/sizelimit"
)

// A filter has the rules of one ignore file, and their matches for the folder that is being read.
type filter struct {
	rules   *patternmatcher.PatternMatcher
	parents patternmatcher.MatchInfo
}

// filters ignore a path only if all of them do. Without any, nothing is ignored.
type filters []filter

// ignoreFiles returns the ignore files that any tool may read for a folder, in the order in which Podman prefers them
// (ContainerIgnoreFile in pkg/parse of containers/buildah). None has to exist.
func (in *inputs) ignoreFiles(f folder) []string {
	plain := filepath.Join(f.path, ".dockerignore")
	if f.name != "" {
		return []string{plain}
	}
	return []string{
		in.dockerfile + ".dockerignore", in.dockerfile + ".containerignore",
		filepath.Join(f.path, ".containerignore"), plain,
	}
}

// ignoreFile returns the one that a tool is sure to read, or "".
func (in *inputs) ignoreFile(t tool, f folder) string {
	for _, file := range in.ignoreFiles(f) {
		if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) && t.readsIgnoreFile(file, f) {
			return file
		}
	}
	return ""
}

// readsIgnoreFile reports whether a tool is sure to support one of the ignoreFiles of a folder.
func (t tool) readsIgnoreFile(file string, f folder) bool {
	switch t {
	case legacyBuilder:
		return filepath.Base(file) == ".dockerignore"
	case buildKit: // it also reads Dockerfile.dockerignore
		return filepath.Ext(file) == ".dockerignore" && !leavesFolder(file)
	default: // Podman gets --ignorefile, which is for the main context
		return f.name == ""
	}
}

// leavesFolder reports whether a file is a link that is absolute or leads out of its folder. BuildKit only gets that
// folder, so it finds no such file.
func leavesFolder(file string) bool {
	if _, err := os.Readlink(file); err != nil {
		return false
	}
	root, err := os.OpenRoot(filepath.Dir(file))
	if err == nil {
		defer root.Close()
		_, err = root.Stat(filepath.Base(file))
	}
	return err != nil
}

// fileToEdit returns the ignore file in which a new rule has an effect.
func (in *inputs) fileToEdit(t tool, f folder) string {
	return cmp.Or(in.ignoreFile(t, f), filepath.Join(f.path, ".dockerignore"))
}

// readFilters reads ignore files. One that is missing has no rules.
func readFilters(files ...string) (all filters, err error) {
	for _, file := range files {
		text, err := sizelimit.Text.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		var f filter
		patterns, err := ignorefile.ReadAll(bytes.NewReader(text))
		if err == nil {
			f.rules, err = patternmatcher.New(patterns)
		}
		if err != nil {
			return nil, fmt.Errorf("invalid %s: %w", file, err)
		}
		all = append(all, f)
	}
	return all, nil
}

// match reports whether an entry of the folder that is being read is ignored, and returns the filters for its children.
// path is relative to the context.
func (all filters) match(path string) (isIgnored bool, children filters, err error) {
	isIgnored = len(all) > 0
	for _, f := range all {
		var matches bool
		if matches, f.parents, err = f.rules.MatchesUsingParentResults(path, f.parents); err != nil {
			return false, nil, fmt.Errorf("invalid .dockerignore: %w", err)
		}
		isIgnored = isIgnored && matches
		children = append(children, f)
	}
	return isIgnored, children, nil
}

// hasExceptionIn reports whether a rule that starts with "!" may match something inside an ignored folder.
func (all filters) hasExceptionIn(folder string) bool {
	folder += "/"
	for _, f := range all {
		for _, p := range f.rules.Patterns() {
			if p.Exclusion() && mayMatchIn(p.String(), folder) {
				return true
			}
		}
	}
	return false
}

// mayMatchIn reports whether a pattern may match something in a folder, whose path ends with a slash.
func mayMatchIn(pattern, folder string) bool {
	wildcard := strings.IndexAny(pattern, `*?[]^\`)
	if wildcard < 0 {
		return strings.HasPrefix(pattern, folder)
	}
	// Both "docs/api/*.md" and "do*/api" may match in "docs/".
	literal := pattern[:wildcard]
	return strings.HasPrefix(literal, folder) || strings.HasPrefix(folder, literal)
}
