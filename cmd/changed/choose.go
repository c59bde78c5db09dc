package main

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/internal/shellwords"
)

// A call is one call of `make test`.
type call struct {
	folders []string
	tests   []string // empty for all of them
	race    bool
	files   []string // the changed files that call for it; at least one
}

// variables returns the variables for make, including those that are empty.
func (c call) variables() []string {
	run := ""
	if len(c.tests) > 0 {
		run = "^(" + strings.Join(c.tests, "|") + `)\b`
	}
	race := ""
	if c.race {
		race = "1"
	}
	return []string{"PART=./" + strings.Join(c.folders, " ./"), "RUN=" + run, "RACE=" + race}
}

// String returns the call as one types it in a shell.
func (c call) String() string {
	line := "make test"
	for _, variable := range c.variables() {
		if name, value, _ := strings.Cut(variable, "="); value != "" {
			line += " " + name + "=" + shellwords.Quote(value)
		}
	}
	return line
}

func (c call) reason() string {
	if len(c.files) == 1 {
		return fmt.Sprintf("You changed %s.", c.files[0])
	}
	return fmt.Sprintf("You changed %s and %d more.", c.files[0], len(c.files)-1)
}

// choose returns the calls that the changed files need: one for each affected suite, and one that runs the changed
// packages among racy with the race detector.
func choose(suites []suite, racy, changes []string) []call {
	var calls []call
	for _, s := range suites {
		if c := s.callFor(changes); len(c.files) > 0 {
			calls = append(calls, c)
		}
	}

	race := call{race: true}
	for _, folder := range racy {
		if files := matching(changes, []string{folder + "/*.go"}); len(files) > 0 {
			race.folders = append(race.folders, folder)
			race.files = append(race.files, files...)
		}
	}
	if len(race.files) > 0 {
		calls = append(calls, race)
	}
	return calls
}

// callFor returns the tests of the suite that changes affect. The call has no files if there are none.
func (s suite) callFor(changes []string) call {
	isForeignTest := func(file string) bool { return strings.HasSuffix(file, "_test.go") && path.Dir(file) != s.folder }
	changes = slices.DeleteFunc(slices.Clone(changes), isForeignTest)

	c := call{folders: []string{s.folder}, files: matching(changes, s.covers)}
	if len(c.files) > 0 {
		return c
	}
	var patterns []string
	for _, file := range s.files {
		if len(file.tests) > 0 && len(matching(changes, file.covers)) > 0 {
			c.tests = append(c.tests, file.tests...)
			patterns = append(patterns, file.covers...)
		}
	}
	c.files = matching(changes, patterns)
	return c
}

// matching returns the files that a pattern matches, either themselves or by one of their folders.
func matching(files, patterns []string) (matches []string) {
	for _, file := range files {
		if slices.ContainsFunc(patterns, func(pattern string) bool { return isCovered(file, pattern) }) {
			matches = append(matches, file)
		}
	}
	return matches
}

func isCovered(file, pattern string) bool {
	if path.Base(file) == "DESIGN.md" {
		return false // it lies beside the code, but only CI's tests read it
	}
	for name := file; name != "."; name = path.Dir(name) {
		if matches, _ := path.Match(pattern, name); matches { // TestEachPatternMatchesAFile finds invalid patterns
			return true
		}
	}
	return false
}
