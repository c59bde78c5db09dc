package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
)

const directive = "//orch:covers "

// A suite is the tests of a package outside CI.
type suite struct {
	folder string
	covers []string // the patterns that call for all of its tests
	files  []testFile
}

// A testFile is a file of a suite, with the patterns that call for its tests.
type testFile struct {
	tests  []string
	covers []string // the first is the file itself
}

func loadSuites(packages []string) ([]suite, error) {
	folders, err := listFolders(packages...)
	if err != nil {
		return nil, err
	}
	var suites []suite
	for _, folder := range folders {
		s, err := loadSuite(folder)
		if err != nil {
			return nil, err
		}
		suites = append(suites, s)
	}
	return suites, nil
}

func loadSuite(folder string) (suite, error) {
	s := suite{folder: folder}
	names, err := filepath.Glob(folder + "/*_test.go")
	if err != nil {
		return suite{}, err
	}
	for _, name := range names {
		if err := s.addFile(name); err != nil {
			return suite{}, err
		}
	}
	if s.hasDirectives() {
		return s, nil
	}

	imported, err := listFolders("-deps", "-test", "./"+folder)
	if err != nil {
		return suite{}, err
	}
	s.covers = []string{folder + "/*.*", folder + "/testdata"}
	for _, other := range imported {
		s.covers = append(s.covers, other+"/*.go")
	}
	return s, nil
}

func (s *suite) addFile(name string) error {
	tree, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	file := testFile{covers: []string{name}}
	for _, declaration := range tree.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && isTest(f) {
			file.tests = append(file.tests, f.Name.Name)
		}
	}
	for _, group := range tree.Comments {
		for _, comment := range group.List {
			patterns, ok := strings.CutPrefix(comment.Text, directive)
			if ok && comment.Pos() < tree.Package {
				s.covers = append(s.covers, strings.Fields(patterns)...)
			} else if ok {
				file.covers = append(file.covers, strings.Fields(patterns)...)
			}
		}
	}
	s.files = append(s.files, file)
	return nil
}

func isTest(f *ast.FuncDecl) bool {
	return f.Recv == nil && strings.HasPrefix(f.Name.Name, "Test") && f.Name.Name != "TestMain"
}

func (s suite) hasDirectives() bool {
	return len(s.covers) > 0 || slices.ContainsFunc(s.files, testFile.hasDirectives)
}

func (f testFile) hasDirectives() bool { return len(f.covers) > 1 }

// listFolders returns the folders of this module's packages among those that `go list` prints.
func listFolders(args ...string) ([]string, error) {
	if len(args) == 0 {
		return nil, nil
	}
	const folderInModule = "{{if and .Module .Module.Main}}.{{slice .Dir (len .Module.Dir)}}{{end}}"
	out, err := output("go", append([]string{"list", "-f", folderInModule}, args...)...)
	var folders []string
	for folder := range strings.FieldsSeq(out) {
		folders = append(folders, filepath.Clean(folder))
	}
	return folders, err
}
