package main

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These tests compare the real .ci/parts.yaml with the checkout.

func realParts(t *testing.T) []*part {
	t.Chdir("../..")
	parts, err := readParts()
	must(t, err)
	return parts
}

// edited returns the change of someone who has edited a file.
func edited(t *testing.T, path string) change {
	content, err := os.ReadFile(path)
	must(t, err)
	return change{path: path, content: content}
}

// hostTests returns the file of each test on hosts, by the test's name.
func hostTests(t *testing.T) map[string]change {
	paths, err := filepath.Glob("cmd/e2e/hosts/*_test.go")
	must(t, err)
	declaration := regexp.MustCompile(`(?m)^func (Test\w+)\(t `)
	tests := map[string]change{}
	for _, path := range paths {
		file := edited(t, path)
		for _, match := range declaration.FindAllSubmatch(file.content, -1) {
			tests[string(match[1])] = file
		}
	}
	return tests
}

func TestEachPathSelectsAFile(t *testing.T) {
	parts := realParts(t)
	var files []change
	must(t, filepath.WalkDir(".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && (path == ".git" || path == "bin") {
			return fs.SkipDir
		}
		if entry.Type().IsRegular() {
			files = append(files, edited(t, path))
		}
		return nil
	}))
	for _, p := range parts {
		for _, pattern := range p.Paths {
			single := *p
			single.Paths = []string{strings.TrimPrefix(pattern, "!")}
			must(t, single.compile())
			if !slices.ContainsFunc(files, single.isAffectedBy) {
				t.Errorf("%s: the path %q of `%s` selects no file", partsFile, pattern, p.call)
			}
		}
	}
}

func TestEachCallSelectsATest(t *testing.T) {
	parts := realParts(t)
	makefile := string(edited(t, "Makefile").content)
	names := slices.Collect(maps.Keys(hostTests(t)))
	for _, p := range parts {
		if !strings.Contains(makefile, "\n"+p.Target+":") {
			t.Errorf("%s: the Makefile has no target %q", partsFile, p.Target)
		}
		for _, pattern := range p.Run {
			if !slices.ContainsFunc(names, regexp.MustCompile(pattern).MatchString) {
				t.Errorf("%s: %q selects no test on hosts", partsFile, pattern)
			}
		}
	}
}

// A test in no part would only run before a release, and one in two parts would count twice in the printed time.
func TestEachHostTestIsInCIOrInOnePart(t *testing.T) {
	parts := realParts(t)
	_, rest, _ := strings.Cut(string(edited(t, "cmd/e2e/hosts/main_test.go").content), "var coreTests")
	coreTests, _, _ := strings.Cut(rest, "}")
	for name, file := range hostTests(t) {
		if strings.Contains(coreTests, name+",") {
			continue
		}
		var owners []*part
		for _, p := range parts {
			if !p.isWhole() && regexp.MustCompile(p.pattern()).MatchString(name) {
				owners = append(owners, p)
			}
		}
		if len(owners) != 1 {
			t.Errorf("%s: %d parts run %s, but exactly one must", partsFile, len(owners), name)
		} else if !owners[0].isAffectedBy(file) {
			t.Errorf("%s: add %s to the paths of `%s`", partsFile, file.path, owners[0].call)
		}
	}
}
