package build

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// advise names the files in the context that change without a change to the program. The build can read them, so
// the hash can't leave them out.
func (j *job) advise() {
	var files []string
	for _, f := range j.inputs.folders {
		files = append(files, filepath.Join(f.path, ".git"))
	}
	files = append(files, j.Playbook)
	for _, text := range j.Spec.CacheTo {
		if c, err := spec.ParseBuildCache(text); err == nil && c.Value("dest") != "" {
			files = append(files, resolve(j.inputs.dir, c.Value("dest")))
		}
	}
	j.inputs.advise(j.Log, files...)
}

// AdviseOn says what to add to .dockerignore if a file that orch has written lies in the context of a build. dir is the
// folder of the root playbook.
func AdviseOn(log io.Writer, stack *api.StackSpec, dir, file string) {
	var seen []string
	for _, b := range spec.Builds(stack) {
		if b.Spec.Context == "" {
			continue
		}
		if in, err := locate(dir, b.Spec); err == nil && !slices.Contains(seen, in.context) { // Run reports errors
			seen = append(seen, in.context)
			in.advise(log, file)
		}
	}
}

func (in *inputs) advise(log io.Writer, files ...string) {
	for _, f := range in.folders {
		var lines []string
		for _, file := range files {
			if path, isHashed := in.findIn(f, file); isHashed {
				lines = append(lines, path)
			}
		}
		if len(lines) > 0 {
			fmt.Fprintf(log, "Note: %s can copy these files into its image, and each change to them causes a new "+
				"build.\nUnless the image needs them, add them to %s:\n  %s\n",
				spec.BuildName(in.spec), in.fileToEdit(buildKit, f), strings.Join(lines, "\n  "))
		}
	}
}

// find returns the path of a file in its context, and whether it is a part of the source.
func (in *inputs) find(file string) (path string, isHashed bool) {
	for _, f := range in.folders {
		path, isHashed = in.findIn(f, file)
		if isHashed {
			break
		}
	}
	return path, isHashed
}

// findIn is like find, for one context. It goes by the ignore rules of BuildKit, the usual tool.
func (in *inputs) findIn(f folder, file string) (path string, isHashed bool) {
	folder, err := realPath(filepath.Dir(file))
	if err != nil || !exists(file) {
		return "", false
	}
	path, isInside := below(f.path, filepath.Join(folder, filepath.Base(file)))
	rules, err := readFilters(in.fileToEdit(buildKit, f))
	if err != nil || !isInside {
		return "", false
	}
	isIgnored, _, err := rules.match(path)
	return path, err == nil && !isIgnored
}
