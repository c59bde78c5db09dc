package spec

import (
	"errors"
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
		if !isNodeKey(t.key) {
			return t, fmt.Errorf("%q is not one of node.id, node.name, node.hostname, node.role, node.os, node.arch, "+
				"node.labels.NAME", t.key)
		}
		var err error
		if t.values, err = parseValues(t.op, value); err != nil {
			return t, err
		}
		// "Manager", "manager" and "engine" are one role, so terms get the word that nodes have.
		for i, v := range t.values {
			if role := roleNamed(v); t.key == "node.role" && role != "" {
				t.values[i] = role
			}
		}
		return t, nil
	}
	return term{}, fmt.Errorf("expected `key == value`, `key != value`, `key >= number` or `key in (a, b)`")
}

// parseValues parses what follows an operator. It returns at least one value.
func parseValues(op, text string) ([]string, error) {
	if op == "in" {
		return parseValueList(text)
	}
	if op == ">=" {
		if _, err := strconv.ParseFloat(text, 64); err != nil {
			return nil, fmt.Errorf("`>=` needs a number, not %q", text)
		}
	}
	if text == "" {
		return nil, fmt.Errorf("no value after %s", op)
	}
	return []string{text}, nil
}

func parseValueList(text string) ([]string, error) {
	inner, isOpened := strings.CutPrefix(text, "(")
	inner, isClosed := strings.CutSuffix(inner, ")")
	if !isOpened || !isClosed {
		return nil, errors.New("`in` needs a list in parentheses, such as (a, b)")
	}
	values := strings.Split(inner, ",")
	for i := range values {
		values[i] = strings.TrimSpace(values[i])
		if values[i] == "" {
			return nil, errors.New("`in` needs values between its commas")
		}
	}
	return values, nil
}

func isNodeKey(k string) bool {
	switch k {
	case "node.id", "node.name", "node.hostname", "node.role", "node.os", "node.arch":
		return true
	}
	label, ok := strings.CutPrefix(k, "node.labels.")
	return ok && label != ""
}

// roleNamed returns the value of api.Node.Role for a word such as "worker" or Docker's "Manager", or "".
func roleNamed(word string) string { return api.ParseRole(strings.ToLower(word)) }

// NeverHolds returns why no node can ever satisfy a term of the constraint, or "" if one may.
func (c Constraint) NeverHolds() string {
	for _, t := range c.terms {
		for _, v := range t.values {
			switch {
			case t.key == "node.role" && roleNamed(v) == "":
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
		label, isLabel := strings.CutPrefix(t.key, "node.labels.")
		if !isLabel {
			continue
		}
		if t.op == "!=" {
			return label, ""
		}
		return label, t.values[0]
	}
	return "", ""
}

// Holds reports whether n satisfies the constraint.
func (c Constraint) Holds(n *api.Node) bool {
	return slices.ContainsFunc(c.terms, func(t term) bool { return t.holds(n) })
}

func (t term) holds(n *api.Node) bool {
	value := NodeValue(n, t.key)
	equals := func(want string) bool { return strings.EqualFold(value, want) }
	switch t.op {
	case "!=":
		return !equals(t.values[0])
	case ">=":
		have, err := strconv.ParseFloat(value, 64)
		want, _ := strconv.ParseFloat(t.values[0], 64)
		return err == nil && have >= want
	}
	return slices.ContainsFunc(t.values, equals)
}

// Fits reports whether n satisfies all constraints of a service.
func Fits(s *api.ServiceSpec, n *api.Node) bool { return FailedConstraint(s, n) == "" }

// FailedConstraint returns the first constraint of a service that n doesn't satisfy, or "".
func FailedConstraint(s *api.ServiceSpec, n *api.Node) string {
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

// UsesNodeName reports whether a placement has the key node.name. Engines before command set 12 only know it as
// node.hostname.
func UsesNodeName(p *api.Placement) bool {
	return slices.Contains(p.GetSpread(), "node.name") || slices.ContainsFunc(p.GetConstraints(), func(s string) bool {
		c, _ := ParseConstraint(s) // validation reports an invalid one
		return slices.ContainsFunc(c.terms, func(t term) bool { return t.key == "node.name" })
	})
}
