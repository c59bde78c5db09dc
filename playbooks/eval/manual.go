package eval

import (
	"fmt"
	"maps"
	"slices"

	"orch/builtins"
)

// Doc returns the manual of a builtin or module ("service", "health.http",
// "health"), or of a function or file of the library ("canary",
// "@orch//rollout.star"). If name is "", it returns the list of all.
func Doc(name string) (string, error) {
	text, ok := builtins.Reference(name)
	if name == "" {
		text += "\n" + listOf(sortedLibrary())
	}
	if !ok {
		if text, ok := libraryDoc(name); ok {
			return text, nil
		}
		err := fmt.Errorf("there is no builtin %q", name)
		names := slices.Concat(builtins.Names(), slices.Sorted(maps.Keys(libraryFuncs())))
		if hint := builtins.Suggest(name, names); hint != "" {
			err = fmt.Errorf("%w; %s", err, hint)
		}
		return "", err
	}
	return text, nil
}

// Stubs returns a Python stub file of the builtins, for editors.
func Stubs() string { return builtins.Stubs() }
