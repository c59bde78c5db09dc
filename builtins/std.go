package builtins

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	smath "go.starlark.net/lib/math"
	stime "go.starlark.net/lib/time"
	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"
)

var structFunc = &Func{
	Name:    "struct",
	Doc:     "An immutable value whose attributes are the keyword arguments.",
	Returns: "struct",
	Rest:    "the attributes",
	Example: `struct(host = "db", port = 5432)`,
	build: func(c *call) (starlark.Value, error) {
		return starlarkstruct.FromKeywords(starlarkstruct.Default, c.rest), nil
	},
}

var warnFunc = &Func{
	Name:    "warn",
	Doc:     "Prints a warning with the location of the call, and continues.",
	Returns: "None",
	Params: []Param{
		{Name: "message", Kind: scalarKind, Position: true, Doc: "Text of the warning."},
	},
	Example: `warn("no TLS: for trials only")`,
	build: func(c *call) (starlark.Value, error) {
		c.warn("", c.str("message"))
		return starlark.None, nil
	},
}

// ErrFail marks the error of a playbook's own fail().
type ErrFail struct{ Message string }

// Error implements error.
func (e ErrFail) Error() string { return e.Message }

var failFunc = &Func{
	Name: "fail",
	Doc: "Stops the evaluation with an error.\n" +
		"Multiple arguments are joined with spaces.",
	Returns: "nothing",
	Params: []Param{
		{Name: "message", Kind: scalarKind, Position: true, Doc: "Text of the error."},
	},
	Example: `if replicas % 2 == 0: fail("replicas must be odd, not", replicas)`,
}

func failBuiltin() *starlark.Builtin {
	failFunc.init()
	return starlark.NewBuiltin("fail", func(
		_ *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
	) (starlark.Value, error) {
		if len(kwargs) > 0 {
			return nil, errors.New("fail takes only the text of the error, by position")
		}
		words := make([]string, len(args))
		for i, a := range args {
			if s, ok := starlark.AsString(a); ok {
				words[i] = s
			} else {
				words[i] = a.String()
			}
		}
		return nil, ErrFail{strings.Join(words, " ")}
	})
}

// timeModule has durations alone: functions that read the clock or know time
// zones would make runs differ between machines.
var timeModule = func() starlark.Value {
	members := starlark.StringDict{}
	for _, name := range []string{
		"parse_duration", "nanosecond", "microsecond", "millisecond", "second", "minute", "hour",
	} {
		members[name] = stime.Module.Members[name]
	}
	return NewModule("time", members)
}()

// Funcs are the tables of all builtins, in the order of the manual.
var Funcs = slices.Concat(
	[]*Func{stackFunc, serviceFunc, urlFunc, withDoc, jobFunc, sidecarFunc, buildFunc, externalFunc},
	[]*Func{portFunc, routeFunc, certFunc, networkFunc},
	[]*Func{forwardAuthFunc, corsFunc, rateLimitFunc},
	[]*Func{compressFunc, stickyFunc, taskTLSFunc},
	[]*Func{volumeFunc, mountFunc, bindFunc, tmpfsFunc, backupFunc, dumpFunc, historyFunc, secretFunc, configFunc},
	healthFuncs,
	[]*Func{roleFunc},
	taskAttributes,
	[]*Func{resourcesFunc, restartFunc},
	dependencyFuncs,
	[]*Func{rolloutFunc, refreshFunc, autoscaleFunc, alertFunc, notifyFunc},
	probeFuncs,
	rFuncs(),
	sFuncs,
	[]*Func{paramFunc, fileFunc, templateFunc, verbatimFunc},
	decodeFuncs,
	[]*Func{composeFunc, structFunc, warnFunc, failFunc},
)

// Predeclared is the frozen environment that all playbooks share.
var Predeclared = sync.OnceValue(func() starlark.StringDict {
	env := starlark.StringDict{
		"param": paramBuiltin(),
		"fail":  failBuiltin(),
		"json":  jsonModule(),
		"math":  NewModule("math", smath.Module.Members),
		"time":  timeModule,
		"task":  taskModule(),
	}
	for _, name := range iteratingBuiltins {
		env[name] = countElements(name)
	}
	modules := map[string]starlark.StringDict{}
	for _, f := range Funcs {
		// Such a table has its own builtin above, or describes an attribute or a method, such as r.replace.
		if f.build == nil {
			continue
		}
		module, name, dotted := strings.Cut(f.Name, ".")
		if !dotted {
			env[f.Name] = f.builtin()
			continue
		}
		if modules[module] == nil {
			modules[module] = starlark.StringDict{}
		}
		modules[module][name] = f.builtin()
	}
	delete(modules, "task") // it has more members than functions
	for name, members := range modules {
		env[name] = NewModule(name, members)
	}
	env.Freeze()
	return env
})

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
