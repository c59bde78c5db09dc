package compose

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"orch/internal/lazyregexp"
)

// This file turns values of Compose into those of the same kind in a playbook. A variable that is all of a value gets
// that kind, too, so that its param is a number or a size.

// typed returns the node for a value of a kind: a param if the value is a single variable that can have this kind, and
// otherwise the literal that convert makes of it.
func (im *importer) typed(path []string, v any, kind string, convert func(string) (node, error)) node {
	t := scalar(v)
	u := im.vars.only(t)
	isBareVariable := u != nil && u.alternative == "" && u.fallback == ""
	if isBareVariable && u.v.mayBe(kind, path, convert) {
		u.v.kind = kind
		return t
	}
	n, err := convert(im.substitute(path, t))
	if err != nil {
		im.problem(path, "%s: %v", shown(path), err)
		return nil
	}
	return n
}

// mayBe reports whether the variable's param can be of a kind, for its use at a path, without changing what its
// default means there or elsewhere.
func (v *variable) mayBe(kind string, path []string, convert func(string) (node, error)) bool {
	hasOtherKind := v.kind != "" && v.kind != kind
	if v.secret != nil || v.isTaskAttribute || hasOtherKind {
		return false
	}
	if !v.hasDefault {
		return true
	}
	n, err := convert(string(v.value))
	if err != nil {
		return false
	}
	written := fmt.Sprint(n)
	key := lastKey(path)
	isOff := written == "0" || written == "0.0" || written[0] == '-'
	isReplicaCount := key == "replicas" || key == "scale"
	if isOff && !isReplicaCount {
		return false // such a value means "no limit" or "any", for which the argument has to be left out
	}
	// If 512m became 512Mi, a use of the same variable in a command would change too.
	return written == string(v.value) || !v.asText
}

func (im *importer) int(path []string, v any) node {
	return im.typed(path, v, "int", func(s string) (node, error) {
		n, err := strconv.Atoi(strings.TrimSpace(s))
		if err != nil {
			return nil, fmt.Errorf("%q is not a whole number", s)
		}
		return number(n), nil
	})
}

// maxFloat is far above any number of CPUs or ratio, and keeps out infinities, which have no literal.
const maxFloat = 1e9

func (im *importer) float(path []string, v any) node {
	return im.typed(path, v, "float", func(s string) (node, error) {
		f, err := strconv.ParseFloat(strings.TrimSpace(s), 64)
		if err != nil || math.IsNaN(f) || math.Abs(f) > maxFloat {
			return nil, fmt.Errorf("%q is not a number", s)
		}
		text := strconv.FormatFloat(f, 'f', -1, 64)
		if !strings.Contains(text, ".") {
			text += ".0" // a param has the type of its default
		}
		return word(text), nil
	})
}

// cpus returns a number of CPUs, or nil if it means no limit.
func (im *importer) cpus(path []string, v any) node {
	n := im.float(path, v)
	if w, ok := n.(word); ok {
		if w == "0.0" {
			return nil
		}
		return word(strings.TrimSuffix(string(w), ".0"))
	}
	return n
}

// bool returns True, or nil for false, so that the argument is left out.
func (im *importer) bool(path []string, v any) node {
	if b, ok := v.(bool); ok {
		return boolean(b)
	}
	switch s := im.substitute(path, v); strings.ToLower(s) {
	case "true", "yes", "on", "y", "1":
		return boolean(true)
	case "false", "no", "off", "n", "0", "":
		return nil
	default:
		im.problem(path, "%s: %q is neither true nor false", shown(path), s)
		return nil
	}
}

// boolean returns True, or nil for what is the default everywhere.
func boolean(b bool) node {
	if b {
		return word("True")
	}
	return nil
}

var size = lazyregexp.New(`^\s*([0-9]+(?:\.[0-9]+)?)\s*([kmgtKMGT]?)i?[bB]?\s*$`)

var binaryUnits = []struct {
	bytes int64
	name  string
}{{1 << 30, "Gi"}, {1 << 20, "Mi"}, {1 << 10, "Ki"}}

// sizeOf converts a size such as 512m, which counts in powers of 1024.
func sizeOf(s string) (node, error) {
	m := size.FindStringSubmatch(s)
	if m == nil {
		return nil, fmt.Errorf("%q is not a size such as 512m", s)
	}
	amount, unit := m[1], m[2]
	if unit != "" {
		return text(amount + strings.ToUpper(unit) + "i"), nil
	}
	n, err := strconv.ParseInt(amount, 10, 62) // a fraction of a byte is an error, and so is a size near overflow
	if err != nil {
		return nil, fmt.Errorf("%q is not a size such as 512m", s)
	}
	// A number of bytes, as Swarm reports it, is easier to read in the largest unit that divides it.
	for _, unit := range binaryUnits {
		if n > 0 && n%unit.bytes == 0 {
			return text(fmt.Sprint(n/unit.bytes) + unit.name), nil
		}
	}
	return word(amount), nil
}

// size returns a size, or nil for none.
func (im *importer) size(path []string, v any) node {
	n := im.typed(path, v, "size", sizeOf)
	if w, ok := n.(word); ok && w == "0" {
		return nil
	}
	return n
}

// duration returns a duration; a number means seconds.
func (im *importer) duration(path []string, v any) node {
	return im.typed(path, v, "duration", func(s string) (node, error) {
		if _, err := strconv.Atoi(s); err == nil {
			s += "s"
		}
		if d, err := time.ParseDuration(s); err != nil || d < 0 {
			return nil, fmt.Errorf("%q is not a duration such as 30s", s)
		}
		return text(s), nil
	})
}
