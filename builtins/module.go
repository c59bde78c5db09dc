package builtins

import (
	"errors"
	"fmt"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/internal/spelling"
)

// module is a value with others as attributes, such as health. The error for an
// unknown attribute suggests the one that was probably meant.
type module struct{ *starlarkstruct.Module }

// NewModule returns a value with members as attributes.
func NewModule(name string, members starlark.StringDict) starlark.Value {
	return module{&starlarkstruct.Module{Name: name, Members: members}}
}

// Attr implements starlark.HasAttrs.
func (m module) Attr(name string) (starlark.Value, error) {
	if v := m.Members[name]; v != nil {
		return v, nil
	}
	text := fmt.Sprintf("%s has no .%s field or method", m.Name, name)
	if near := spelling.Nearest(name, m.AttrNames()); near != "" {
		return nil, fmt.Errorf("%s (did you mean .%s?)", text, near)
	}
	return nil, errors.New(text + ", but " + strings.Join(m.AttrNames(), ", "))
}

// CheckAttribute returns an error if the module of that name lacks the attribute,
// and nil if of isn't the name of a module.
func CheckAttribute(of, name string) error {
	m, ok := Predeclared()[of].(module)
	if !ok {
		return nil
	}
	_, err := m.Attr(name)
	return err
}

// CheckParameter returns the problem with a keyword in a call of a builtin such
// as "health.http"; bad is false if the builtin takes it.
func CheckParameter(builtin, name string) (p Problem, bad bool) {
	f := Lookup(builtin)
	if f == nil || f.attribute {
		return p, false // there is no table of parameters to check against
	}
	if f.Rest != "" || f.Param(name) != nil {
		return p, false
	}
	return f.unknown(name), true
}
