package build

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/distribution/reference"

	"orch/engine/api"
	"orch/engine/spec"
)

var (
	comment      = regexp.MustCompile(`(?m)^[ \t]*(#.*)?\r?\n`)
	continuation = regexp.MustCompile(`\\[ \t]*\r?\n`)
	fromFlag     = regexp.MustCompile(`^--(?:mount=(?:.*,)?)?from=([^,]+)`)
	withDefault  = regexp.MustCompile(`^(\w+):?([-+])(.*)$`)
)

// baseNames returns the images that a Dockerfile names in FROM, COPY --from and RUN --mount, unless by their digests.
// It doesn't validate the file, and skips the names that it can't work out.
func baseNames(dockerfile string, b *api.BuildSpec) (names []string) {
	args, stages, isGlobal := map[string]string{}, []string{"scratch"}, true
	use := func(word string) {
		name := expand(word, args)
		if context, ok := b.Contexts[name]; ok {
			if name, ok = strings.CutPrefix(context, spec.ImageContext); !ok {
				return
			}
		}
		_, invalid := reference.ParseNormalizedNamed(name)
		_, noIndex := strconv.Atoi(name)
		if invalid == nil && noIndex != nil && !strings.Contains(name, "@") && !slices.Contains(stages, name) {
			names = append(names, name)
		}
	}
	dockerfile = comment.ReplaceAllString(strings.TrimPrefix(dockerfile, "\ufeff"), "")
	for line := range strings.Lines(continuation.ReplaceAllString(dockerfile, "")) {
		words := strings.Fields(line)
		if len(words) < 2 {
			continue
		}
		instruction := strings.ToUpper(words[0])
		for words = words[1:]; len(words) > 1 && strings.HasPrefix(words[0], "--"); words = words[1:] {
			if m := fromFlag.FindStringSubmatch(words[0]); m != nil {
				use(m[1])
			}
		}
		switch {
		case instruction == "ARG" && isGlobal:
			for _, word := range words {
				name, value, hasValue := strings.Cut(word, "=")
				if given, ok := b.Args[name]; ok {
					args[name] = given
				} else if hasValue {
					args[name] = expand(value, args)
				}
			}
		case instruction == "FROM":
			use(words[0])
			if isGlobal = false; len(words) == 3 {
				stages = append(stages, strings.ToLower(words[2]))
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// expand removes the quotes of a word, and replaces $A, ${A}, ${A:-default} and ${A:+other}.
func expand(word string, args map[string]string) string {
	return os.Expand(strings.NewReplacer(`"`, "", "'", "").Replace(word), func(name string) string {
		switch m := withDefault.FindStringSubmatch(name); {
		case m == nil:
			return args[name]
		case m[2] == "-":
			return cmp.Or(args[m[1]], expand(m[3], args))
		case args[m[1]] != "":
			return expand(m[3], args)
		}
		return ""
	})
}
