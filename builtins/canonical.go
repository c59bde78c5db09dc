package builtins

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
	"strings"

	"go.starlark.net/starlark"
)

// maxParamDepth limits how deep the params of a strategy may be nested.
const maxParamDepth = 32

// jsonOf returns the canonical JSON text of a value: keys are sorted, and floats
// are distinct from ints. Errors are worded to follow a name.
func jsonOf(v starlark.Value, depth int) (string, error) {
	if depth > maxParamDepth {
		return "", hinted{" is nested too deeply", ""}
	}
	switch v := v.(type) {
	case starlark.NoneType:
		return "null", nil
	case starlark.Bool:
		return strconv.FormatBool(bool(v)), nil
	case starlark.Int:
		if _, ok := v.Int64(); !ok {
			return "", hinted{fmt.Sprintf(" is too large for an int: %s", v), ""}
		}
		return v.String(), nil
	case starlark.Float:
		if math.IsInf(float64(v), 0) || math.IsNaN(float64(v)) {
			return "", hinted{" is " + v.String() + ", which JSON can't represent", ""}
		}
		return v.String(), nil
	case starlark.String:
		if _, err := utf8Text(v); err != nil {
			return "", err
		}
		return quoteJSON(string(v)), nil
	case *starlark.List:
		return jsonList(v, depth)
	case starlark.Tuple:
		return jsonList(v, depth)
	case *starlark.Dict:
		all := map[string]string{}
		for k, e := range v.Entries() {
			name, ok := k.(starlark.String)
			if !ok {
				return "", wrong("a dict with strings as keys", k)
			}
			if _, err := utf8Text(name); err != nil {
				return "", within("["+name.String()+"]", err)
			}
			text, err := jsonOf(e, depth+1)
			if err != nil {
				return "", within("["+name.String()+"]", err)
			}
			all[string(name)] = text
		}
		var parts []string
		for _, k := range sortedKeys(all) {
			parts = append(parts, quoteJSON(k)+":"+all[k])
		}
		return "{" + strings.Join(parts, ",") + "}", nil
	}
	return "", wrongHint("a JSON value (None, bool, int, float, string, list or dict)", v, strategyRole.wrapHint())
}

func jsonList(v starlark.Indexable, depth int) (string, error) {
	parts := make([]string, v.Len())
	for i := range parts {
		var err error
		if parts[i], err = jsonOf(v.Index(i), depth+1); err != nil {
			return "", within(fmt.Sprintf("[%d]", i), err)
		}
	}
	return "[" + strings.Join(parts, ",") + "]", nil
}

func quoteJSON(s string) string {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.Encode(s) // never fails for a string
	return strings.TrimSuffix(b.String(), "\n")
}
