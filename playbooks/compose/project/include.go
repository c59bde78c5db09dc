package project

import (
	"bytes"
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"orch/internal/sizelimit"
	"orch/internal/textfile"
)

// includedEnvFiles returns the files of variables of each project that a file in dir includes, as ApplyInclude in
// compose-go's loader/include.go finds them.
func includedEnvFiles(dir string, root *yaml.Node) (all [][]string) {
	from := func(path string) string {
		if filepath.IsAbs(path) {
			return filepath.Clean(path)
		}
		return filepath.Join(dir, path)
	}
	for _, x := range value(root, "include").Content {
		files := scalars(value(x, "env_file"))
		paths := scalars(value(x, "path"))
		if x.Kind == yaml.ScalarNode {
			paths = scalars(x)
		}
		if len(files) == 0 && len(paths) > 0 {
			folder := cmp.Or(value(x, "project_directory").Value, filepath.Dir(paths[0]))
			files = []string{filepath.Join(folder, ".env")}
		}
		for i, file := range files {
			files[i] = from(file)
		}
		all = append(all, files)
	}
	return all
}

// scalars returns a string, or the strings of a list.
func scalars(n *yaml.Node) (all []string) {
	if n.Kind == yaml.ScalarNode {
		return []string{n.Value}
	}
	for _, x := range n.Content {
		all = append(all, x.Value)
	}
	return all
}

// checkIncludedEnv refuses the files of variables that compose-go would misread. It opens those of included projects
// itself, and only understands UTF-8 with LF or CRLF. own are the project's own files, whose values win over theirs.
func (ix *index) checkIncludedEnv(own []string) error {
	own = slices.Clone(own)
	if len(own) == 0 {
		own = []string{filepath.Join(ix.dir, ".env")}
	}
	for i := range own {
		own[i], _ = filepath.Abs(own[i]) // it has been read
	}
	for _, file := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(ix.includedEnv...)))) {
		if info, err := os.Stat(file); err != nil || !info.Mode().IsRegular() {
			continue // the parser reports it, unless it is optional
		}
		saved, err := sizelimit.Text.ReadFile(file)
		if err != nil {
			return err
		}
		if bad := includedEnvProblem(file, saved, own); bad != nil {
			return textError(nameIn(ix.dir, file), bad)
		}
	}
	return nil
}

// includedEnvProblem returns why compose-go would misread the bytes of a file of variables, or nil.
func includedEnvProblem(file string, saved []byte, own []string) *textfile.Error {
	text, err := textfile.Unmark(saved)
	if bad, ok := errors.AsType[*textfile.Error](err); ok {
		return bad
	}
	isUTF8 := bytes.Equal(text, bytes.TrimPrefix(saved, []byte("\ufeff")))
	if !isUTF8 {
		return &textfile.Error{Line: 1, Text: "include can't read variables in UTF-16: save the file as UTF-8"}
	}
	// The project's own files have been read correctly, and those values win over what compose-go makes of them.
	if !bytes.Equal(text, textfile.MendEnv(text)) && !slices.Contains(own, file) {
		return &textfile.Error{
			Line: 1, Text: "include can't read variables whose lines end in CR alone: save the file with LF or CRLF",
		}
	}
	return nil
}
