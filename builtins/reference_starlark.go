package builtins

import (
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"
)

// libraryModules are the modules of Starlark's library.
var libraryModules = map[string]string{
	"json": "JSON encoding and decoding, as in Starlark's library.",
	"math": "Mathematical functions and constants, as in Starlark's library.",
	"time": "Durations, as in Starlark's library. Playbooks can't read the clock.",
}

// memberDocs explain the functions of these modules that their names don't explain.
var memberDocs = map[string]string{
	"json.decode":         "decode(text, default = ...): parses a JSON string",
	"json.encode":         "encode(value): the value as JSON; structs become objects",
	"json.encode_indent":  "encode_indent(value, prefix = \"\", indent = \"\\t\"): the same, indented",
	"json.indent":         "indent(text, prefix = \"\", indent = \"\\t\"): indents a JSON string",
	"time.parse_duration": `parse_duration("1h30m"): a duration; sums and multiples of durations are durations, too`,
}

const starlarkSpec = "https://github.com/bazelbuild/starlark/blob/master/spec.md"

// starlarkReference returns the manual of a name that comes from Starlark itself.
func starlarkReference(name string) (text string, ok bool) {
	if doc, ok := libraryModules[name]; ok {
		var b strings.Builder
		b.WriteString(name + "\n\n" + doc + "\n\n")
		for _, member := range Predeclared()[name].(module).AttrNames() {
			line := name + "." + member
			if doc := memberDocs[line]; doc != "" {
				line = name + "." + doc
			}
			b.WriteString("  " + line + "\n")
		}
		return b.String(), true
	}
	of, member, dotted := strings.Cut(name, ".")
	if dotted && libraryModules[of] != "" && CheckAttribute(of, member) == nil {
		return starlarkReference(of)
	}
	if starlark.Universe.Has(name) {
		return fmt.Sprintf("%s\n\nA builtin of Starlark itself: %s#%[1]s\n", name, starlarkSpec), true
	}
	return "", false
}

// starlarkNames returns the names that starlarkReference knows.
func starlarkNames() []string {
	return slices.Concat(sortedKeys(libraryModules), starlark.Universe.Keys())
}
