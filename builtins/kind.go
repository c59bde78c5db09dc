package builtins

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	stime "go.starlark.net/lib/time"
	"go.starlark.net/starlark"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/internal/span"
)

// Kind converts a Starlark value to a Go value of one type. Name is for the
// manual, Stub is the Python type.
type Kind struct {
	Name, Stub string
	Choices    []string
	read       func(starlark.Value) (any, error)
	written    func(any) starlark.Value // the reverse, for attributes; nil: by the Go type
}

// hinted is an error about a value, worded to follow its parameter's name,
// with a hint.
type hinted struct{ text, hint string }

func (h hinted) Error() string { return h.text }

func wrong(want string, v starlark.Value) error { return wrongHint(want, v, "") }

func wrongHint(want string, v starlark.Value, hint string) error {
	return hinted{fmt.Sprintf(" must be %s, not %s", want, show(v)), hint}
}

// show renders a value briefly for an error: its text and its type.
func show(v starlark.Value) string {
	switch v := v.(type) {
	case starlark.NoneType:
		return "None"
	case starlark.String, starlark.Int, starlark.Float, starlark.Bool:
		s := v.String()
		if len(s) > 40 {
			s = strings.ToValidUTF8(s[:37], "") + "..." // the cut may split a character
		}
		return s + " (" + v.Type() + ")"
	}
	if strings.ContainsRune("aeiou", rune(v.Type()[0])) {
		return "an " + v.Type()
	}
	return "a " + v.Type()
}

var (
	textKind = Kind{Name: "string", Stub: "str", read: func(v starlark.Value) (any, error) {
		if s, ok := v.(starlark.String); ok {
			return utf8Text(s)
		}
		if s, ok := v.(*Value); ok && s.kind == "secret" {
			return nil, wrongHint("a string", v,
				".path is the path of its file, .value stands for its value in env, commands and configs")
		}
		return nil, wrong("a string", v)
	}}
	// scalarKind reads values that become text: of env and labels, and arguments.
	scalarKind = Kind{Name: "string", Stub: "str | int | float | bool", read: func(v starlark.Value) (any, error) {
		switch v := v.(type) {
		case starlark.Int, starlark.Float:
			return v.String(), nil
		case starlark.Bool:
			return strconv.FormatBool(bool(v)), nil
		}
		return textKind.read(v)
	}}
	// envValueKind also reads a secret, as the placeholder for its value.
	envValueKind = Kind{Name: "string", Stub: scalarKind.Stub + " | secret_",
		read: func(v starlark.Value) (any, error) {
			if s, ok := v.(*Value); ok && s.kind == "secret" {
				return s.String(), nil
			}
			return scalarKind.read(v)
		}}
	// bytesKind reads a string that may be binary: a file's content.
	bytesKind = Kind{Name: "string", Stub: "str", read: func(v starlark.Value) (any, error) {
		if s, ok := v.(starlark.String); ok {
			return string(s), nil
		}
		return textKind.read(v)
	}}
	boolKind = Kind{Name: "bool", Stub: "bool", read: func(v starlark.Value) (any, error) {
		if b, ok := v.(starlark.Bool); ok {
			return bool(b), nil
		}
		return nil, wrong("True or False", v)
	}}
	durationKind = Kind{Name: "duration", Stub: "str", read: readDuration}
	sizeKind     = Kind{Name: "size", Stub: "str | int", read: readSize, written: writeSize}
	cpusKind     = Kind{Name: "number of CPUs", Stub: "float", read: readCPUs, written: writeCPUs}
	argvKind     = argv(scalarKind)
	commandKind  = argv(envValueKind) // of a task, whose words may be secrets
	anyKind      = Kind{Name: "value", Stub: "Any", read: func(v starlark.Value) (any, error) { return v, nil }}
)

// utf8Text refuses strings that protobuf messages can't contain.
func utf8Text(s starlark.String) (any, error) {
	if strings.Contains(string(s), "\x00") {
		return nil, wrong("text without NUL characters", s)
	}
	if !utf8.ValidString(string(s)) {
		return nil, wrongHint("UTF-8 text", s,
			"a slice counts bytes and may cut a character; save files as UTF-8")
	}
	return string(s), nil
}

func intKind(min, max int) Kind {
	want := fmt.Sprintf("an int of %d or more", min)
	if max < math.MaxInt32 {
		want = fmt.Sprintf("an int from %d to %d", min, max)
	}
	return Kind{Name: "int", Stub: "int", read: func(v starlark.Value) (any, error) {
		n, ok := v.(starlark.Int)
		if !ok {
			return nil, wrong("an int", v)
		}
		i, ok := n.Int64()
		if !ok || i < int64(min) || i > int64(max) {
			return nil, hinted{fmt.Sprintf(" must be %s, not %s", want, v), ""}
		}
		return int(i), nil
	}}
}

var (
	countKind      = intKind(0, math.MaxInt32)
	portNumberKind = intKind(1, 65535)
)

func ratioKind() Kind {
	return Kind{Name: "float", Stub: "float", read: func(v starlark.Value) (any, error) {
		f, ok := starlark.AsFloat(v)
		if !ok {
			return nil, wrong("a number from 0 to 1", v)
		}
		if f < 0 || f > 1 || math.IsNaN(f) {
			return nil, hinted{fmt.Sprintf(" must be a number from 0 to 1, not %v", v), ""}
		}
		return f, nil
	}}
}

func readDuration(v starlark.Value) (any, error) {
	if d, ok := v.(stime.Duration); ok && d >= 0 {
		return durationpb.New(time.Duration(d)), nil
	}
	s, ok := v.(starlark.String)
	if !ok {
		hint := ""
		if n, ok := v.(starlark.Int); ok {
			hint = fmt.Sprintf("write \"%ss\" for seconds", n)
		}
		return nil, wrongHint(`a duration such as "10s"`, v, hint)
	}
	d, err := span.Parse(string(s))
	if err != nil || d < 0 {
		return nil, wrong(`a duration such as "500ms", "10s", "5m", "1h30m" or "3d"`, v)
	}
	return durationpb.New(d), nil
}

var sizeUnits = []struct {
	suffix string
	bytes  float64
}{{"Ki", 1 << 10}, {"Mi", 1 << 20}, {"Gi", 1 << 30}, {"Ti", 1 << 40}}

// Size returns the bytes of a size as playbooks write it, such as "256Mi", and whether v is one.
func Size(v starlark.Value) (bytes int64, ok bool) {
	read, _ := readSize(v) // nil with an error
	bytes, ok = read.(int64)
	return bytes, ok
}

func readSize(v starlark.Value) (any, error) {
	const want = `a size such as "256Mi" or a number of bytes`
	if n, ok := v.(starlark.Int); ok {
		if i, ok := n.Int64(); ok && i >= 0 {
			return i, nil
		}
		return nil, wrong(want, v)
	}
	s, ok := v.(starlark.String)
	if !ok {
		return nil, wrong(want, v)
	}
	for _, u := range sizeUnits {
		if num, ok := strings.CutSuffix(string(s), u.suffix); ok {
			f, err := strconv.ParseFloat(num, 64)
			if err == nil && f >= 0 && f*u.bytes <= 1<<60 {
				return int64(f * u.bytes), nil
			}
		}
	}
	return nil, wrongHint(`a size in Ki, Mi, Gi or Ti, such as "256Mi"`, v, sizeHint(string(s)))
}

// sizeHint suggests the binary unit for a size in another notation, such as "256m" or "1GB". It may return "".
func sizeHint(size string) string {
	number := strings.TrimRight(size, "KMGTkmgtiIbB ")
	if number == "" || number == size {
		return ""
	}
	unit := strings.ToUpper(string(size[len(number)]))
	if !strings.Contains("KMGT", unit) {
		return ""
	}
	return fmt.Sprintf("write %q", number+unit+"i")
}

func readCPUs(v starlark.Value) (any, error) {
	if s, ok := v.(starlark.String); ok {
		if num, ok := strings.CutSuffix(string(s), "m"); ok {
			if n, err := strconv.ParseInt(num, 10, 32); err == nil && n > 0 {
				return n, nil
			}
		}
	} else if f, ok := starlark.AsFloat(v); ok && f >= 0.001 && f <= 1e6 {
		return int64(math.Round(f * 1000)), nil
	}
	return nil, wrong(`a number of CPUs such as 0.5, 2 or "500m"`, v)
}

func choice(of ...string) Kind {
	return Kind{Name: "string", Stub: "str", Choices: of, read: func(v starlark.Value) (any, error) {
		s, ok := v.(starlark.String)
		if ok && slices.Contains(of, string(s)) {
			return string(s), nil
		}
		return nil, wrongHint(quoteAll(of, " or "), v, Suggest(string(s), of))
	}}
}

// list returns the kind of lists and tuples without their elements that are None, so that
// a condition can leave one out: [web, debug if testing else None].
func list(of Kind) Kind { return elements(of, true) }

// sequence returns the kind of lists and tuples whose elements depend on their position,
// such as a program's arguments: None is refused there.
func sequence(of Kind) Kind { return elements(of, false) }

// elements returns the kind of lists and tuples, which are read as []any of their
// elements' Go values, or as nil if there are none.
func elements(of Kind, skipNone bool) Kind {
	read := func(v starlark.Value) (any, error) {
		var n int
		var at func(int) starlark.Value
		switch v := v.(type) {
		case *starlark.List:
			n, at = v.Len(), v.Index
		case starlark.Tuple:
			n, at = v.Len(), v.Index
		default:
			hint := ""
			if _, err := of.read(v); err == nil {
				hint = "put it in [ ]"
			}
			return nil, wrongHint("a list", v, hint)
		}
		if n == 0 {
			return nil, nil
		}
		all := make([]any, 0, n)
		for i := range n {
			e := at(i)
			if e == starlark.None && skipNone {
				continue
			}
			x, err := of.read(e)
			if err != nil {
				return nil, within(fmt.Sprintf("[%d]", i), err)
			}
			all = append(all, x)
		}
		if len(all) == 0 {
			return nil, nil
		}
		return all, nil
	}
	written := func(x any) starlark.Value { return Frozen(ListOf(x.([]any), of.write)) }
	stub := of.Stub
	if skipNone {
		stub += " | None"
	}
	return Kind{
		Name: "list of " + of.Name, Stub: "list[" + stub + "]", Choices: of.Choices, read: read, written: written,
	}
}

// argv returns the kind of a program and its arguments.
func argv(of Kind) Kind {
	word := of
	word.read = func(v starlark.Value) (any, error) {
		if v == starlark.None {
			return nil, wrongHint("a string", v, `for an optional argument, write ["web"] + (["-v"] if debug else [])`)
		}
		return of.read(v)
	}
	kind := sequence(word)
	read := kind.read
	kind.read = func(v starlark.Value) (any, error) {
		if s, ok := v.(starlark.String); ok && strings.Contains(string(s), " ") {
			return nil, wrongHint("a list", v, `write each argument on its own: ["nginx", "-g", "daemon off;"]`)
		}
		return read(v)
	}
	return kind
}

// dict returns the kind of dicts, which are read as map[string]string without the
// entries that are None.
// The kind of the values must read them as strings, even if they are numbers.
func dict(of Kind) Kind {
	read := func(v starlark.Value) (any, error) {
		d, ok := v.(*starlark.Dict)
		if !ok {
			return nil, wrongHint("a dict", v, `write it as in {"NAME": "VALUE"}`)
		}
		if d.Len() == 0 {
			return nil, nil
		}
		all := make(map[string]string, d.Len())
		for k, e := range d.Entries() {
			name, ok := k.(starlark.String)
			if !ok {
				return nil, wrong("a dict with strings as keys", k)
			}
			if _, err := utf8Text(name); err != nil {
				return nil, within("["+name.String()+"]", err)
			}
			if e == starlark.None {
				continue
			}
			x, err := of.read(e)
			if err != nil {
				return nil, within("["+name.String()+"]", err)
			}
			all[string(name)] = x.(string)
		}
		return all, nil
	}
	written := func(x any) starlark.Value {
		return Frozen(DictOf(x.(map[string]string), func(s string) starlark.Value { return of.write(s) }))
	}
	return Kind{Name: "dict of " + of.Name, Stub: "dict[str, " + of.Stub + " | None]", read: read, written: written}
}

// within adds the place of an element to its error, such as [2] or ["key"].
func within(where string, err error) error {
	h, _ := err.(hinted)
	return hinted{where + err.Error(), h.hint}
}

// strings returns a list parameter of strings.
func (c *call) strings(name string) []string { return listAs[string](get[any](c, name)) }

// listAs returns the elements of what the kind of a list has read, or nil if there are none.
func listAs[T any](x any) []T {
	all, _ := x.([]any)
	if len(all) == 0 {
		return nil
	}
	typed := make([]T, len(all))
	for i, x := range all {
		typed[i] = x.(T)
	}
	return typed
}

func (c *call) dict(name string) map[string]string { return get[map[string]string](c, name) }

func (c *call) duration(name string) *durationpb.Duration {
	return get[*durationpb.Duration](c, name)
}

// quoteAll returns quoted words with a separator between them.
func quoteAll(words []string, separator string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = strconv.Quote(word)
	}
	return strings.Join(quoted, separator)
}
