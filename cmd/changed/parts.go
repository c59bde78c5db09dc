package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"regexp"
	"strings"
	"time"

	"github.com/moby/patternmatcher"
	"go.yaml.in/yaml/v3"
)

const partsFile = ".ci/parts.yaml"

// A call is one call of make.
type call struct {
	Target string
	Run    []string // patterns for the names of tests; empty for the whole target
}

func (c call) isWhole() bool { return len(c.Run) == 0 }

func (c call) pattern() string { return strings.Join(c.Run, "|") }

// String returns the call as one types it in a shell.
func (c call) String() string {
	if c.isWhole() {
		return "make " + c.Target
	}
	return fmt.Sprintf("make %s RUN='%s'", c.Target, c.pattern())
}

// A part is an entry of partsFile, whose first comment explains the fields.
type part struct {
	call       `yaml:",inline"`
	Time       time.Duration
	Paths      []string
	Containing string
	Note       string

	// compile sets these from Paths and Containing.
	pathMatcher    *patternmatcher.PatternMatcher
	contentMatcher *regexp.Regexp
}

func readParts() ([]*part, error) {
	f, err := os.Open(partsFile)
	if err != nil {
		return nil, fmt.Errorf("%w: run this at the top of the checkout", err)
	}
	defer f.Close()

	decoder := yaml.NewDecoder(f)
	decoder.KnownFields(true)
	var parts []*part
	if err := decoder.Decode(&parts); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("cannot read %s: %w", partsFile, err)
	}
	if len(parts) == 0 {
		return nil, fmt.Errorf("%s lists no parts", partsFile)
	}
	for i, p := range parts {
		if err := p.compile(); err != nil {
			return nil, fmt.Errorf("%s, entry %d: %w", partsFile, i+1, err)
		}
	}
	return parts, nil
}

// compile checks the part, and prepares it for isAffectedBy.
func (p *part) compile() error {
	switch {
	case p == nil || p.Target == "":
		return errors.New("it needs a target of the Makefile")
	case p.Time <= 0:
		return errors.New("it needs a time, such as 4m")
	case len(p.Paths) == 0:
		return errors.New("it needs paths")
	}
	var err error
	for _, pattern := range p.Paths {
		// The library only compiles a pattern when it first uses it.
		_, err = patternmatcher.MatchesOrParentMatches("file", []string{strings.TrimPrefix(pattern, "!")})
		if err != nil {
			return fmt.Errorf("invalid path %q: %w", pattern, err)
		}
	}
	if p.pathMatcher, err = patternmatcher.New(p.Paths); err != nil {
		return fmt.Errorf("invalid paths: %w", err)
	}
	if p.contentMatcher, err = regexp.Compile(p.Containing); err != nil {
		return fmt.Errorf("invalid containing: %w", err)
	}
	return nil
}

func (p *part) isAffectedBy(c change) bool {
	if path.Base(c.path) == "DESIGN.md" {
		return false // it lies beside the code, but only CI's tests read it
	}
	matches, _ := p.pathMatcher.MatchesOrParentMatches(c.path) // compile has tried each pattern
	return matches && p.contentMatcher.Match(c.content)
}
