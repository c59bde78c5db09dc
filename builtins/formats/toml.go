package formats

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/BurntSushi/toml"

	"orch/internal/textfile"
)

// TOML decodes a text. Dates and times become strings.
func TOML(text []byte) (map[string]any, error) {
	text, err := decoded(text, func(text []byte) []byte { return textfile.MendCR(text, nil) })
	if err != nil {
		return nil, err
	}
	all := map[string]any{}
	if err := toml.Unmarshal(text, &all); err != nil {
		if parse, ok := errors.AsType[toml.ParseError](err); ok {
			return nil, fmt.Errorf("line %d: %s", parse.Position.Line, parse.Message)
		}
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) { // so that the error is always the same
		var err error
		if all[name], err = plainTOML(all[name]); err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return all, nil
}

func plainTOML(x any) (any, error) {
	switch x := x.(type) {
	case time.Time:
		return x.Format(tomlLayout(x)), nil
	case map[string]any:
		for _, k := range slices.Sorted(maps.Keys(x)) {
			var err error
			if x[k], err = plainTOML(x[k]); err != nil {
				return nil, err
			}
		}
	case []map[string]any:
		all := make([]any, len(x))
		for i, e := range x {
			all[i] = e
		}
		return plainTOML(all)
	case []any:
		for i, e := range x {
			var err error
			if x[i], err = plainTOML(e); err != nil {
				return nil, err
			}
		}
	}
	if !isFinite(x) {
		return nil, fmt.Errorf("%v is not a number that a playbook can use", x)
	}
	return x, nil
}

// tomlLayout returns the layout of a time as the text had it: the library marks
// local dates and times by the names of their locations.
func tomlLayout(t time.Time) string {
	switch t.Location().String() {
	case "date-local":
		return time.DateOnly
	case "time-local":
		return "15:04:05.999999999"
	case "datetime-local":
		return "2006-01-02T15:04:05.999999999"
	}
	return time.RFC3339Nano
}

// isFinite reports whether x is anything but an infinite number or NaN.
func isFinite(x any) bool {
	f, ok := x.(float64)
	return !ok || (!math.IsNaN(f) && !math.IsInf(f, 0))
}
