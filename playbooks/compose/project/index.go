package project

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/tree"
	"go.yaml.in/yaml/v3"

	"orch/internal/sizelimit"
	"orch/internal/textfile"
	"orch/playbooks/compose"
)

// index has the places of all keys of a project's files, as Compose's parser drops them. It also reports the keys that
// the Compose Specification doesn't have.
type index struct {
	dir           string
	names         []string // of the files, as messages show them
	places        map[string]compose.Place
	seen          map[string]bool // files, by absolute path
	hasReferences bool            // one includes another, or extends its services
	visits        int
	problems      []compose.Note

	includedEnv [][]string // the files of variables of each included project, by absolute path

	texts      map[string][]byte        // of the files, by absolute path
	variables  map[string]compose.Place // of the first of each string with a $
	extensions map[tree.Path]bool       // patterns of such strings in extensions, which have no effect there
	inherited  map[string]bool          // names without a value in a list under environment
	entries    map[string]bool          // elements of such lists that have a variable in their name
	nameVaries bool                     // the project's name has a variable
}

// readIndex reads the Compose files of the project in dir, and refuses those with unknown keys.
func readIndex(dir string, files []string) (*index, error) {
	ix := &index{
		dir: dir, places: map[string]compose.Place{}, seen: map[string]bool{}, texts: map[string][]byte{},
		variables: map[string]compose.Place{}, extensions: map[tree.Path]bool{}, inherited: map[string]bool{},
		entries: map[string]bool{},
	}
	for _, file := range files {
		if err := ix.add(file); err != nil {
			return nil, err
		}
	}
	if len(ix.problems) > 0 {
		return nil, &compose.Error{Problems: ix.problems}
	}
	return ix, nil
}

// place returns the place of a path, or of the nearest one above it that has a place.
func (ix *index) place(path []string) compose.Place {
	for n := len(path); n > 0; n-- {
		if p, ok := ix.places[strings.Join(path[:n], compose.Separator)]; ok {
			return p
		}
	}
	return compose.Place{File: ix.names[0]}
}

// nameIn returns the name of a file for messages about the project in dir.
func nameIn(dir, file string) string {
	abs, _ := filepath.Abs(file)
	if rel, err := filepath.Rel(dir, abs); err == nil && filepath.IsLocal(rel) {
		return rel
	}
	return file
}

// maxVisits limits the values of a project's files, which aliases may repeat.
const maxVisits = 200_000

// maxDepth ends the walk through an anchor that contains its own alias.
const maxDepth = 100

// add reads a file, and those that it names.
func (ix *index) add(file string) error {
	abs, err := filepath.Abs(file)
	if err != nil || ix.seen[abs] {
		return err
	}
	ix.seen[abs] = true
	text, err := sizelimit.Text.ReadFile(file)
	if err != nil {
		return fmt.Errorf("cannot read the Compose file: %w", err)
	}
	name := nameIn(ix.dir, file)
	ix.names = append(ix.names, name)
	var bad *textfile.Error
	if text, err = textfile.Decode(text); errors.As(err, &bad) {
		return textError(name, bad)
	}
	ix.texts[abs] = text
	root, err := parseFile(name, text)
	if err != nil {
		return err
	}
	ix.walk(name, root, nil)
	if ix.visits > maxVisits {
		return fmt.Errorf("%s: the project has more than %d values, with aliases expanded: "+
			"repeat less, or split it into several stacks", name, maxVisits)
	}
	ix.includedEnv = append(ix.includedEnv, includedEnvFiles(filepath.Dir(abs), root)...)
	return ix.addReferenced(file, root)
}

// addReferenced reads the files that a file includes, or whose services it extends.
func (ix *index) addReferenced(file string, root *yaml.Node) error {
	for _, other := range referencedFiles(root) {
		ix.hasReferences = true
		if strings.ContainsAny(other, "$:") {
			continue // it has a variable or is a URL, which is left to Compose's parser
		}
		if !filepath.IsAbs(other) {
			other = filepath.Join(filepath.Dir(file), other)
		}
		if info, err := os.Stat(other); err != nil || info.IsDir() {
			continue // the parser reports it
		}
		if err := ix.add(other); err != nil {
			return err
		}
	}
	return nil
}

// walk records the places of a node and of all below it. The last file that has a key wins.
func (ix *index) walk(file string, n *yaml.Node, path []string) {
	ix.visits++
	if ix.visits > maxVisits || len(path) > maxDepth {
		return
	}
	switch n.Kind {
	case yaml.AliasNode:
		ix.walk(file, n.Alias, path)
	case yaml.ScalarNode:
		ix.scalar(file, n, path)
	case yaml.SequenceNode:
		ix.walkSequence(file, n, path)
	case yaml.MappingNode:
		ix.walkMapping(file, n, path)
	}
}

func (ix *index) walkSequence(file string, n *yaml.Node, path []string) {
	isEnvironment := len(path) > 0 && path[len(path)-1] == "environment"
	for i, element := range n.Content {
		at := append(slices.Clip(path), strconv.Itoa(i))
		ix.recordPlace(file, element, at)
		ix.walk(file, element, at)
		if isEnvironment {
			name, _, hasValue := strings.Cut(element.Value, "=")
			ix.inherited[element.Value] = !hasValue
			ix.entries[element.Value] = strings.Contains(name, "$")
		}
	}
}

func (ix *index) walkMapping(file string, n *yaml.Node, path []string) {
	// The keys that << merges come first, because the mapping's own keys override them wherever they stand.
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == "<<" {
			for _, from := range merged(n.Content[i+1]) {
				ix.walk(file, from, path)
			}
		}
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.Value == "<<" {
			continue
		}
		at := append(slices.Clip(path), key.Value)
		ix.recordPlace(file, key, at)
		if hint, ok := compose.Unknown(at); ok {
			text := fmt.Sprintf("Compose has no key %q here", key.Value)
			if hint != "" {
				text += ": " + hint
			}
			ix.problems = append(ix.problems, compose.Note{Place: place(file, key), Text: text})
			continue
		}
		ix.walk(file, value, at)
	}
}

// scalar records a string that may have variables.
func (ix *index) scalar(file string, n *yaml.Node, path []string) {
	if !strings.Contains(n.Value, "$") {
		return
	}
	if _, seen := ix.variables[n.Value]; !seen {
		ix.variables[n.Value] = place(file, n)
	}
	if p := extensionPath(path); p != "" {
		ix.extensions[p] = true
	}
	if len(path) == 1 && path[0] == "name" {
		ix.nameVaries = true
	}
}

func place(file string, n *yaml.Node) compose.Place {
	return compose.Place{File: file, Line: n.Line, Col: n.Column}
}

func (ix *index) recordPlace(file string, n *yaml.Node, path []string) {
	ix.places[strings.Join(path, compose.Separator)] = place(file, n)
}

// merged returns the mappings that << adds.
func merged(n *yaml.Node) []*yaml.Node {
	if n.Kind == yaml.SequenceNode {
		return n.Content
	}
	return []*yaml.Node{n}
}

// referencedFiles returns the files that a file includes, or whose services it extends.
func referencedFiles(root *yaml.Node) (all []string) {
	for _, x := range value(root, "include").Content {
		if x.Kind == yaml.ScalarNode {
			all = append(all, x.Value)
		}
		all = append(all, scalars(value(x, "path"))...)
	}
	services := value(root, "services")
	for i := 1; i < len(services.Content); i += 2 {
		if file := value(value(services.Content[i], "extends"), "file").Value; file != "" {
			all = append(all, file)
		}
	}
	return all
}

// value returns the value of a key, or an empty node.
func value(n *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(n.Content) && n.Kind == yaml.MappingNode; i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return &yaml.Node{}
}

// locate adds the place to an error of Compose's parser, which names the path of a key: services.web.ports.
func (ix *index) locate(err error) error {
	if duplicate := duplicateKeyError(ix.dir, err); duplicate != nil {
		return duplicate
	}
	text := err.Error()
	if i := strings.Index(text, "validating "); i >= 0 { // validating FILE: services.web ...
		if _, rest, ok := strings.Cut(text[i:], ": "); ok {
			text = rest
		}
	}
	// The longest path that the message contains is the most specific one.
	best := compose.Place{File: ix.names[0]}
	longest := 0
	for path, p := range ix.places {
		shown := strings.ReplaceAll(path, compose.Separator, ".")
		if len(shown) > longest && strings.Contains(text, shown) {
			best = p
			longest = len(shown)
		}
	}
	if longest == 0 && errors.Is(err, os.ErrNotExist) {
		return err // it names the missing file itself
	}
	return &compose.Error{Problems: []compose.Note{{Place: best, Text: text}}}
}
