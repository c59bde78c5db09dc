package builtins

import (
	"strconv"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
)

// An origin is where a value was declared: "file:line:col" of the call, preceded
// by the calls of the playbook's own functions that led there, the outermost
// first: "shop.star:20:9 > lib/base.star:5:12".
const calledFrom = " > "

// topLevel is the name of the function that has a module's top-level statements.
const topLevel = "<toplevel>"

// origin returns the origin of the call's value.
func (c *call) origin() string {
	here := originOf(c.at)
	for depth := 1; depth < c.thread.CallStackDepth(); depth++ {
		frame := c.thread.CallFrame(depth)
		if frame.Pos.Line > 0 && frame.Pos != c.at {
			here = originOf(frame.Pos) + calledFrom + here
		}
		if frame.Name == topLevel {
			break
		}
	}
	return here
}

func originOf(pos syntax.Position) string {
	if pos.Line == 0 {
		return ""
	}
	// The same as pos.String(), in half the time: every value needs its origin.
	b := make([]byte, 0, 32)
	b = append(append(b, pos.Filename()...), ':')
	b = append(strconv.AppendInt(b, int64(pos.Line), 10), ':')
	return string(strconv.AppendInt(b, int64(pos.Col), 10))
}

// stackOf converts an origin to a call stack, or returns nil if it is invalid. An
// origin lacks the names of the functions between its first and last place.
func stackOf(origin string) starlark.CallStack {
	var stack starlark.CallStack
	for i, place := range strings.Split(origin, calledFrom) {
		pos, ok := positionOf(place)
		if !ok {
			return nil
		}
		frame := starlark.CallFrame{Pos: pos}
		if i == 0 {
			frame.Name = topLevel
		}
		stack = append(stack, frame)
	}
	return stack
}

// problemAt returns a problem with the value of an origin.
func problemAt(origin, message string) Problem {
	stack := stackOf(origin)
	if stack == nil {
		return Problem{Message: message}
	}
	return Problem{Pos: stack.At(0).Pos, Message: message, Stack: stack}
}

// declaredAt returns the origin of a value, or "" if it has none.
func declaredAt(v starlark.Value) string {
	var m any
	switch v := v.(type) {
	case *Service:
		m = v.spec
	case *Value:
		m = v.message()
	}
	if m, ok := m.(interface{ GetOrigin() string }); ok {
		return m.GetOrigin()
	}
	return ""
}

// placeOf returns the first place of an origin, mostly in the root playbook.
func placeOf(origin string) string {
	place, _, _ := strings.Cut(origin, calledFrom)
	return place
}

// positionOf reads "file:line:col".
func positionOf(place string) (pos syntax.Position, ok bool) {
	rest, col, hasCol := cutLastNumber(place)
	file, line, hasLine := cutLastNumber(rest)
	if !hasCol || !hasLine {
		return pos, false
	}
	return syntax.MakePosition(&file, int32(line), int32(col)), true
}

// cutLastNumber splits "text:number" at its last colon.
func cutLastNumber(s string) (text string, number int, ok bool) {
	text, digits, found := strings.CutLast(s, ":")
	if !found {
		return s, 0, false
	}
	number, err := strconv.Atoi(digits)
	return text, number, err == nil
}
