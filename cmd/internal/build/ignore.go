package build

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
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

// filters are the ignore files that a builder may apply. The legacy builder only knows .dockerignore. BuildKit reads
// NAME.dockerignore beside the Dockerfile instead, if that exists (frontend/dockerui/config.go of moby/buildkit). The
// hash must not depend on the builder, so it leaves out only what all of them ignore.
type filters []filter

// filters reads the ignore files of a build.
func (in *inputs) filters() (all filters, err error) {
	for i, file := range in.ignoreFiles() {
		text, err := sizelimit.Text.ReadFile(file)
		switch isMissing := errors.Is(err, fs.ErrNotExist); {
		case isMissing && i > 0:
			continue
		case err != nil && !isMissing:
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
	isIgnored = true
	for _, f := range all {
		var matches bool
		if matches, f.parents, err = f.rules.MatchesUsingParentResults(path, f.parents); err != nil {
			return false, nil, fmt.Errorf("invalid .dockerignore: %w", err)
		}
		isIgnored, children = isIgnored && matches, append(children, f)
	}
	return isIgnored, children, nil
}

// hasExceptionIn reports whether a rule that starts with "!" may match something inside an ignored folder.
func (all filters) hasExceptionIn(folder string) bool {
	folder += "/"
	for _, f := range all {
		for _, p := range f.rules.Patterns() {
			literal, hasWildcard := p.String(), false
			if i := strings.IndexAny(literal, `*?[]^\`); i >= 0 {
				literal, hasWildcard = literal[:i], true
			}
			if p.Exclusion() &&
				(strings.HasPrefix(literal, folder) || hasWildcard && strings.HasPrefix(folder, literal)) {
				return true
			}
		}
	}
	return false
}
