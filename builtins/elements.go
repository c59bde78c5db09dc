package builtins

import (
	"fmt"

	"go.starlark.net/starlark"
)

// MaxElements is how many elements one call of a builtin may process.
const MaxElements = 5_000_000

// iteratingBuiltins are Starlark's own builtins that process all elements of their
// arguments in one step, which no limit interrupts: list(range(1 << 62)) panics,
// and max() of the same takes centuries.
var iteratingBuiltins = []string{
	"all", "any", "bytes", "dict", "enumerate", "list", "max", "min", "reversed", "set", "sorted", "tuple", "zip",
}

// countElements returns a builtin of iteratingBuiltins that refuses more than
// MaxElements elements, and counts each one as a step of the thread.
func countElements(name string) *starlark.Builtin {
	own := starlark.Universe[name].(*starlark.Builtin)
	return starlark.NewBuiltin(name, func(
		t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
	) (starlark.Value, error) {
		for _, a := range args {
			all, ok := a.(starlark.Sequence)
			if !ok {
				continue
			}
			if all.Len() > MaxElements {
				return nil, fmt.Errorf("%s: %d elements are more than the limit of %d for one call",
					name, all.Len(), MaxElements)
			}
			t.Steps += uint64(all.Len())
		}
		return own.CallInternal(t, args, kwargs)
	})
}
