package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.starlark.net/resolve"
	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/playbooks/eval"
)

// The command set and the language of 0.2.0, whose engines must still accept the library. They don't follow
// testdata/surface, which each release rewrites.
const (
	releasedSet      = 13
	releasedLanguage = "testdata/language-0ec9466c.txt"
)

// The command line sends its own library with a playbook, and the engine evaluates that with the engine's builtins.
// So the library may only use what is newer than 0.2.0 if the playbook asks for it.
func TestReleasedEngineAcceptsTheDatabases(t *testing.T) {
	t.Parallel()
	for _, call := range []string{
		`postgres("db", 17)`,
		`postgres("db", 17, instances = 3)`,
		`postgres("db", 17, backup = backup("offsite"), archive = True)`,
		`postgres("db", 17, instances = 3, backup = backup("offsite"), archive = True)`,
		`mariadb("db", "11.8")`,
		`mariadb("db", "11.8", backup = backup("offsite"))`,
	} {
		current := evaluateDatabase(t, call)
		require.NoError(t, evaluateAsReleased(t, current.Bundle), call)
		require.EqualValues(t, releasedSet, setOf(current.Spec), call)
	}
	for _, call := range []string{
		`postgres("db", 17, backup = backup("offsite"), refresh = refresh("03:00-04:00"))`,
		`mariadb("db", "11.8", backup = backup("offsite"), refresh = refresh("03:00-04:00"))`,
	} {
		current := evaluateDatabase(t, call)
		require.ErrorContains(t, evaluateAsReleased(t, current.Bundle), "the release lacks service(refresh)", call)
		require.Greater(t, setOf(current.Spec), uint32(releasedSet), call)
	}
}

func evaluateDatabase(t *testing.T, call string) *eval.Result {
	function, _, _ := strings.Cut(call, "(")
	const playbook = "load(\"@orch//%[1]s.star\", %[1]q)\nstack(\"shop\", services = %[2]s.services)\n"
	path := filepath.Join(t.TempDir(), "shop.star")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, playbook, function, call), 0o600))
	result, err := eval.Eval(t.Context(), eval.Options{Path: path, MaxTime: time.Hour})
	require.NoError(t, err, call)
	return result
}

// setOf returns the command set that engines need to store a stack, but at least releasedSet.
func setOf(stack *api.StackSpec) uint32 {
	put := &api.PutRelease{Release: &api.Release{Spec: stack}}
	return state.SetBeyond(&api.Command{Kind: &api.Command_PutRelease{PutRelease: put}}, releasedSet)
}

// evaluateAsReleased evaluates a bundle whose library modules only get the builtins and parameters of 0.2.0.
func evaluateAsReleased(t *testing.T, b *api.Bundle) error {
	language := strings.Split(e2e.Read(t, releasedLanguage), "\n")
	restricted := &api.Bundle{Root: b.Root}
	for i, f := range b.Files {
		isLibrary := strings.HasPrefix(f.Path, spec.LibraryPrefix) && strings.HasSuffix(f.Path, ".star")
		if !isLibrary {
			restricted.Files = append(restricted.Files, f)
			continue
		}
		// A module can't call a builtin that it shadows, so it gets the current ones from a second module.
		helper := fmt.Sprintf("%scurrent_%d.star", spec.LibraryPrefix, i)
		prelude := fmt.Sprintf("load(%q, \"current_builtins\")\n", helper)
		current := "current_builtins = {}\n"
		for _, name := range builtinsOf(t, f) {
			require.True(t, hasBuiltin(language, name), "%s uses %s, which the release lacks", f.Path, name)
			prelude += releasedBuiltin(name, language)
			current += fmt.Sprintf("current_builtins[%[1]q] = %[1]s\n", name)
		}
		restricted.Files = append(restricted.Files,
			&api.BundleFile{Path: f.Path, Content: append([]byte(prelude), f.Content...)},
			&api.BundleFile{Path: helper, Content: []byte(current)})
	}
	slices.SortFunc(restricted.Files, func(a, b *api.BundleFile) int { return strings.Compare(a.Path, b.Path) })
	restricted.Hash = eval.BundleHash(restricted)
	_, err := eval.Eval(t.Context(), eval.Options{Bundle: restricted, MaxTime: time.Hour})
	return err
}

// hasBuiltin reports whether the surface has a name. It only lists a module, such as task, through its members.
func hasBuiltin(language []string, name string) bool {
	return slices.ContainsFunc(language, func(line string) bool {
		return line == name || strings.HasPrefix(line, name+".")
	})
}

// builtinsOf returns the names that a module uses without defining them, except for Starlark's own.
func builtinsOf(t *testing.T, f *api.BundleFile) (names []string) {
	file, err := (&syntax.FileOptions{Set: true, TopLevelControl: true}).Parse(f.Path, f.Content, 0)
	require.NoError(t, err)
	isPredeclared := func(name string) bool {
		if !starlark.Universe.Has(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
		return true
	}
	require.NoError(t, resolve.File(file, isPredeclared, starlark.Universe.Has))
	return names
}

// releasedBuiltin returns a function that shadows a builtin, and refuses the parameters that the release lacks.
func releasedBuiltin(name string, language []string) string {
	parameters := parametersOf(name, language)
	if len(parameters) == 0 || slices.Contains(parameters, "**kwargs") {
		return "" // it is a module, or it accepts any name
	}
	const function = `def %[1]s(*args, **kwargs):
    for key in kwargs:
        if key not in %[2]q.split():
            fail("the release lacks %[1]s(" + key + ")")
    return current_builtins[%[1]q](*args, **kwargs)
`
	return fmt.Sprintf(function, name, strings.Join(parameters, " "))
}

// parametersOf returns the parameters of a function, which the surface lists as in "service(image)".
func parametersOf(function string, language []string) (all []string) {
	for _, line := range language {
		rest, isOwn := strings.CutPrefix(line, function+"(")
		parameter, suffix, _ := strings.Cut(rest, ")")
		if isOwn && parameter != "" && suffix == "" {
			all = append(all, parameter)
		}
	}
	return all
}
