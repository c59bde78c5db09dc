package builtins

import (
	"strings"
	"testing"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
)

// Calls that would take all time or memory in one step are refused before they start.
func TestTooManyElements(t *testing.T) {
	for _, name := range iteratingBuiltins {
		thread := &starlark.Thread{}
		text := name + "(range(1 << 62))"
		_, err := starlark.EvalOptions(&syntax.FileOptions{}, thread, "x.star", text, Predeclared())
		want := name + ": 4611686018427387904 elements are more than the limit"
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Elements count as steps, so that many calls are limited like one long loop.
func TestElementsAreSteps(t *testing.T) {
	thread := &starlark.Thread{}
	thread.SetMaxExecutionSteps(1000)
	const text = "[max(range(100)) for i in range(50)]"
	v, err := starlark.EvalOptions(&syntax.FileOptions{}, thread, "x.star", text, Predeclared())
	if err == nil || !strings.Contains(err.Error(), "too many steps") {
		t.Errorf("got %v, %v", v, err)
	}
}
