package build

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/distribution/reference"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

var (
	comment      = lazyregexp.New(`(?m)^[ \t]*(#.*)?\r?\n`)
	continuation = lazyregexp.New(`\\[ \t]*\r?\n`)
	fromFlag     = lazyregexp.New(`^--(?:mount=(?:.*,)?)?from=([^,]+)`)
	withDefault  = lazyregexp.New(`^(\w+):?([-+])(.*)$`)
)

// baseNames returns the images that a Dockerfile names in FROM, COPY --from and RUN --mount, unless by their digests.
// It doesn't validate the file, and skips the names that it can't work out.
func baseNames(dockerfile string, b *api.BuildSpec) []string {
	f := &baseFinder{build: b, args: map[string]string{}, stages: []string{"scratch"}}
	dockerfile = comment.ReplaceAllString(strings.TrimPrefix(dockerfile, "\ufeff"), "")
	for line := range strings.Lines(continuation.ReplaceAllString(dockerfile, "")) {
		if words := strings.Fields(line); len(words) >= 2 {
			f.readInstruction(strings.ToUpper(words[0]), words[1:])
		}
	}
	slices.Sort(f.names)
	return slices.Compact(f.names)
}

// A baseFinder collects the names of images from a Dockerfile's instructions.
type baseFinder struct {
	build     *api.BuildSpec
	args      map[string]string // declared before the first FROM; only those apply to the names of images
	stages    []string          // names that don't stand for images
	isInStage bool              // the first FROM has been read
	names     []string
}

func (f *baseFinder) readInstruction(instruction string, words []string) {
	for len(words) > 1 && strings.HasPrefix(words[0], "--") {
		if m := fromFlag.FindStringSubmatch(words[0]); m != nil {
			f.addIfImage(m[1])
		}
		words = words[1:]
	}
	switch {
	case instruction == "ARG" && !f.isInStage:
		for _, word := range words {
			name, value, hasValue := strings.Cut(word, "=")
			if given, ok := f.build.Args[name]; ok {
				f.args[name] = given
			} else if hasValue {
				f.args[name] = expand(value, f.args)
			}
		}
	case instruction == "FROM":
		// The lines of a heredoc are read as instructions too, and `from app import setup` names no image. Its last
		// word still counts as a stage, because finding a base that 0.2.0 has missed could cause a rebuild.
		isPythonImport := len(words) > 1 && words[1] == "import"
		if !isPythonImport {
			f.addIfImage(words[0])
		}
		f.isInStage = true
		if len(words) == 3 { // IMAGE AS STAGE
			f.stages = append(f.stages, strings.ToLower(words[2]))
		}
	}
}

// addIfImage records the operand of FROM or --from, if it is an image that can change.
func (f *baseFinder) addIfImage(word string) {
	name := expand(word, f.args)
	if context, isOverridden := f.build.Contexts[name]; isOverridden {
		image, isImage := strings.CutPrefix(context, spec.ImageContext)
		if !isImage {
			return // the named context is a folder
		}
		name = image
	}
	if _, err := reference.ParseNormalizedNamed(name); err != nil {
		return
	}
	// A stage's name with capitals is no valid image name, so only those in lower case get here.
	_, err := strconv.Atoi(name)
	isStage := err == nil || slices.Contains(f.stages, name) // by its index, as in --from=0, or by its name
	hasDigest := strings.Contains(name, "@")
	if !isStage && !hasDigest {
		f.names = append(f.names, name)
	}
}

// expand removes the quotes of a word, and replaces $A, ${A}, ${A:-default} and ${A:+other}.
//
// It treats ${A-default} and ${A+other} like the forms with a colon, which differs from Docker if A is set but empty.
// Telling them apart could find a base that 0.2.0 hasn't recorded, and so rebuild an unchanged project.
func expand(word string, args map[string]string) string {
	return os.Expand(strings.NewReplacer(`"`, "", "'", "").Replace(word), func(name string) string {
		m := withDefault.FindStringSubmatch(name)
		if m == nil {
			return args[name]
		}
		value := args[m[1]]
		operator := m[2]
		alternative := m[3]
		if operator == "-" {
			return cmp.Or(value, expand(alternative, args))
		}
		if value != "" {
			return expand(alternative, args)
		}
		return ""
	})
}
