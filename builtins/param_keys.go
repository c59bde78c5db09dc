package builtins

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/internal/spelling"
)

// paramKeys are the keys that a param's dict may have.
type paramKeys struct {
	names []string
	types map[string]string // by name; nil if the values may have any type
}

// keysKind reads a list of names, or a dict of names and types.
var keysKind = Kind{
	Name: "list of names, or dict of names and types", Stub: "list[str] | dict[str, str]", read: readKeys,
}

func readKeys(v starlark.Value) (any, error) {
	const want = `a list of names such as ["cpus"], or a dict with their types such as {"cpus": "float"}`
	keys := &paramKeys{}
	all, ok := v.(starlark.Iterable)
	if typ := ParamType(v); !ok || (typ != "list" && typ != "dict") {
		return nil, wrong(want, v)
	}
	for k := range starlark.Elements(all) {
		name, ok := k.(starlark.String)
		if !ok {
			return nil, wrong(want, k)
		}
		keys.names = append(keys.names, string(name))
	}
	if len(keys.names) == 0 {
		return nil, hinted{" is empty: list the keys that the dict may have", ""}
	}
	if d, ok := v.(*starlark.Dict); ok {
		keys.types = map[string]string{}
		for k, typ := range d.Entries() {
			x, err := choice(ParamTypes...).read(typ)
			if err != nil {
				return nil, within("["+k.String()+"]", err)
			}
			keys.types[string(k.(starlark.String))] = x.(string)
		}
	}
	return keys, nil
}

// dict returns d with its values as their types, or all its errors.
func (l paramLimits) dict(d *starlark.Dict, source valueSource) (starlark.Value, error) {
	if l.keys == nil && l.of == "" {
		return d, nil
	}
	var errs []error
	typed := starlark.NewDict(d.Len())
	for k, v := range d.Entries() {
		name, ok := k.(starlark.String)
		typ := l.of
		if l.keys != nil {
			if !ok || !slices.Contains(l.keys.names, string(name)) {
				errs = append(errs, l.keys.unknown(k))
				continue
			}
			if l.keys.types != nil {
				typ = l.keys.types[string(name)]
			}
		}
		x, err := l.element(typ, v, source)
		if err != nil {
			errs = append(errs, fmt.Errorf("key %s: %w", k, err))
		}
		if x == nil {
			x = Zero(typ) // the playbook continues with an invalid default, and Starlark panics on a nil value
		}
		typed.SetKey(k, x)
	}
	return typed, errors.Join(errs...)
}

// unknown returns the error for a key that the dict may not have.
func (keys *paramKeys) unknown(k starlark.Value) error {
	text := fmt.Sprintf("key %s is not one of %s", k, strings.Join(keys.names, ", "))
	name, _ := starlark.AsString(k)
	if near := spelling.Nearest(name, keys.names); near != "" {
		text += fmt.Sprintf(" (did you mean %s?)", near)
	}
	return errors.New(text)
}

// eachError returns the errors that err joins, or err alone.
func eachError(err error) []error {
	if all, ok := err.(interface{ Unwrap() []error }); ok {
		return all.Unwrap()
	}
	if err == nil {
		return nil
	}
	return []error{err}
}
