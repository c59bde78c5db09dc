package spec

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// Constraint is a parsed placement constraint: Docker's `key == value` and `key != value`, and also
// `key in (a, b)`, `key >= n`, and `or` between several terms. It holds if one of its terms does.
type Constraint struct {
	Text  string
	terms []term
}

type term struct {
	key, op string
	values  []string
}

// ParseConstraint parses a constraint; the error says what was expected.
func ParseConstraint(text string) (Constraint, error) {
	c := Constraint{Text: text}
	for _, part := range strings.Split(text, " or ") {
		t, err := parseTerm(strings.TrimSpace(part))
		if err != nil {
			return c, fmt.Errorf("constraint %q: %w", text, err)
		}
		c.terms = append(c.terms, t)
	}
	return c, nil
}

func parseTerm(s string) (term, error) {
	for _, op := range []string{"==", "!=", ">=", " in "} {
		key, value, found := strings.Cut(s, op)
		if !found {
			continue
		}
		t := term{key: strings.TrimSpace(key), op: strings.TrimSpace(op)}
		value = strings.TrimSpace(value)
		if !validKey(t.key) {
			return t, fmt.Errorf("%q is not one of node.id, node.name, node.hostname, node.role, node.os, node.arch, "+
				"node.labels.NAME", t.key)
		}
		switch t.op {
		case "in":
			inner, ok := strings.CutPrefix(value, "(")
			inner, closed := strings.CutSuffix(inner, ")")
			if !ok || !closed {
				return t, fmt.Errorf("`in` needs a list in parentheses, such as (a, b)")
			}
			for _, v := range strings.Split(inner, ",") {
				if v = strings.TrimSpace(v); v == "" {
					return t, fmt.Errorf("`in` needs values between its commas")
				}
				t.values = append(t.values, v)
			}
		case ">=":
			if _, err := strconv.ParseFloat(value, 64); err != nil {
				return t, fmt.Errorf("`>=` needs a number, not %q", value)
			}
			fallthrough
		default:
			if value == "" {
				return t, fmt.Errorf("no value after %s", t.op)
			}
			t.values = []string{value}
		}
		for i, v := range t.values {
			if role := api.ParseRole(v); t.key == "node.role" && role != "" {
				t.values[i] = role
			}
		}
		return t, nil
	}
	return term{}, fmt.Errorf("expected `key == value`, `key != value`, `key >= number` or `key in (a, b)`")
}

func validKey(k string) bool {
	switch k {
	case "node.id", "node.name", "node.hostname", "node.role", "node.os", "node.arch":
		return true
	}
	label, ok := strings.CutPrefix(k, "node.labels.")
	return ok && label != ""
}

// roles maps the words for a node's role, Docker's among them, to the values of api.Node.
var roles = map[string]string{"engine": "engine", "manager": "engine", "worker": "agent", "agent": "agent"}

// NeverHolds returns why no node can ever satisfy a term of the constraint, or "" if one may.
func (c Constraint) NeverHolds() string {
	for _, t := range c.terms {
		for _, v := range t.values {
			switch {
			case t.key == "node.role" && roles[strings.ToLower(v)] == "":
				return fmt.Sprintf("constraint %q: a node's role is engine or worker, never %s", c.Text, v)
			case strings.ContainsAny(v, `"'`):
				return fmt.Sprintf(
					"constraint %q: leave out the quotes around %s; they would be part of the value", c.Text, v)
			}
		}
	}
	return ""
}

// Label returns a label that makes a node satisfy the constraint. The key is empty if there is none, and the value is
// empty if the label has to be removed.
func (c Constraint) Label() (key, value string) {
	for _, t := range c.terms {
		if key, ok := strings.CutPrefix(t.key, "node.labels."); ok && t.op == "!=" {
			return key, ""
		} else if ok {
			return key, t.values[0]
		}
	}
	return "", ""
}

// Holds reports whether n satisfies the constraint.
func (c Constraint) Holds(n *api.Node) bool {
	return slices.ContainsFunc(c.terms, func(t term) bool { return t.holds(n) })
}

func (t term) holds(n *api.Node) bool {
	value := NodeValue(n, t.key)
	is := func(want string) bool {
		return strings.EqualFold(value, want) || t.key == "node.role" && roles[strings.ToLower(want)] == value
	}
	switch t.op {
	case "!=":
		return !is(t.values[0])
	case ">=":
		have, err := strconv.ParseFloat(value, 64)
		want, _ := strconv.ParseFloat(t.values[0], 64)
		return err == nil && have >= want
	}
	return slices.ContainsFunc(t.values, is)
}

// Fits reports whether n satisfies all constraints of a service.
func Fits(s *api.ServiceSpec, n *api.Node) bool { return Fails(s, n) == "" }

// Fails returns the first constraint of a service that n doesn't satisfy, or "".
func Fails(s *api.ServiceSpec, n *api.Node) string {
	for _, text := range s.GetPlacement().GetConstraints() {
		if c, err := ParseConstraint(text); err != nil || !c.Holds(n) {
			return text
		}
	}
	return ""
}

// NodeValue returns the value of a constraint's or spread's key for n, or "" if the node has no
// such label.
func NodeValue(n *api.Node, key string) string {
	switch key {
	case "node.id":
		return n.Id
	case "node.name", "node.hostname":
		return n.Name
	case "node.role":
		return n.Role
	case "node.os":
		return n.GetFacts().GetOs()
	case "node.arch":
		return n.GetFacts().GetArch()
	}
	return n.Labels[strings.TrimPrefix(key, "node.labels.")]
}

// UsesNodeName reports whether a placement has the key node.name.
func UsesNodeName(p *api.Placement) bool {
	return slices.Contains(p.GetSpread(), "node.name") || slices.ContainsFunc(p.GetConstraints(), func(s string) bool {
		c, _ := ParseConstraint(s) // validation reports an invalid one
		return slices.ContainsFunc(c.terms, func(t term) bool { return t.key == "node.name" })
	})
}
