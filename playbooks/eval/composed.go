package eval

import (
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/builtins"
)

// Composed is the playbook that a Compose file stands for. It declares services, but no stack.
type Composed struct {
	Text   []byte
	Places []string          // of its lines, in the Compose file
	Files  map[string][]byte // that it reads, by path from the Compose file's folder
	// Variables are params that the import has used itself, so that the playbook doesn't declare them.
	Variables []string
}

// composedSuffix is that of the playbooks that Compose files become in a bundle.
const composedSuffix = ".composed.star"

// composed implements compose(). The playbook becomes a file of the bundle, beside the Compose file.
func (e *evaluation) composed(thread *starlark.Thread, from, file string) (starlark.StringDict, error) {
	playbookID, err := e.addComposed(from, file)
	if err != nil {
		return nil, builtins.ErrFail{Message: fmt.Sprintf("cannot read %q: %v", file, err)}
	}
	_, _ = e.get(playbookID + PlacesFile) // without it, errors name lines of the playbook
	if e.run.Composed == nil {
		e.run.Composed = map[string]bool{}
	}
	e.run.Composed[playbookID] = true
	return e.module(thread, playbookID)
}

// addComposed adds the playbook for a Compose file to the bundle, and returns its id.
func (e *evaluation) addComposed(from, file string) (string, error) {
	id, err := refer(from, file)
	if err != nil {
		return "", err
	}
	if pkg, _ := splitID(id); pkg != "" {
		return "", errors.New("packages can't have Compose files")
	}
	playbookID := id + composedSuffix
	// An engine imports nothing: it finds the generated playbook in the bundle.
	if disk, isOnDisk := e.src.(*diskSource); isOnDisk && e.read[playbookID] == nil {
		if err := e.importCompose(disk, id, playbookID); err != nil {
			return "", err
		}
	}
	_, err = e.get(playbookID)
	return playbookID, err
}

// readCompose reads a Compose file below the root.
func readCompose(disk *diskSource, id string) (*Composed, error) {
	if disk.program.ReadCompose == nil {
		return nil, errors.New("this program can't import Compose files")
	}
	if _, err := disk.file(id); err != nil { // also if it is outside the root
		return nil, err
	}
	return disk.program.ReadCompose(filepath.Join(disk.root.Name(), filepath.FromSlash(id)))
}

// composeFiles returns the ids of the files that calls of compose() in a playbook name.
func composeFiles(f *syntax.File, id string) (files []string) {
	syntax.Walk(f, func(n syntax.Node) bool {
		if call := callOf(n, "compose"); call != nil {
			name, _ := literalText(argument(call, "path", 0))
			if file, err := refer(id, name); err == nil {
				files = append(files, file)
			}
		}
		return true
	})
	return files
}

func (e *evaluation) importCompose(disk *diskSource, id, playbookID string) error {
	c, err := readCompose(disk, id)
	if err != nil {
		return err
	}
	add := func(id string, content []byte) {
		e.read[id] = content
		e.size += len(content)
	}
	if dir := path.Dir(id); dir != "." {
		for i := range c.Places {
			c.Places[i] = path.Join(dir, c.Places[i])
		}
	}
	e.consumed = append(e.consumed, c.Variables...)
	add(playbookID, c.Text)
	add(playbookID+PlacesFile, []byte(strings.Join(c.Places, "\n")))
	for file, content := range c.Files {
		add(path.Join(path.Dir(id), file), content)
	}
	if e.size > MaxBundle {
		return fmt.Errorf("the bundle would be larger than %d MiB", MaxBundle>>20)
	}
	return nil
}
