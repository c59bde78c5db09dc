package spec

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// Contradict reports whether the constraints of two services keep them apart in any cluster. It only compares
// constraints with a single == or !=.
func Contradict(a, b *api.ServiceSpec) bool {
	for _, x := range equalityTerms(a) {
		for _, y := range equalityTerms(b) {
			if x.contradicts(y) {
				return true
			}
		}
	}
	return false
}

// contradicts reports whether no node can satisfy two terms, each of which has == or !=.
func (t term) contradicts(other term) bool {
	if t.key != other.key {
		return false
	}
	if strings.EqualFold(t.values[0], other.values[0]) {
		return t.op != other.op // zone == a, and zone != a
	}
	return t.op == "==" && other.op == "==" // zone == a, and zone == b
}

// NamesOneNode reports whether the constraints of a service allow only one node in any cluster.
func NamesOneNode(svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(equalityTerms(svc), func(t term) bool {
		isUniqueKey := t.key == "node.id" || t.key == "node.name" || t.key == "node.hostname"
		return t.op == "==" && isUniqueKey
	})
}

// equalityTerms returns the constraints of a service that consist of a single term with == or !=.
func equalityTerms(svc *api.ServiceSpec) (all []term) {
	for _, text := range svc.GetPlacement().GetConstraints() {
		c, err := ParseConstraint(text)
		if err != nil || len(c.terms) != 1 {
			continue
		}
		if t := c.terms[0]; t.op == "==" || t.op == "!=" {
			all = append(all, t)
		}
	}
	return all
}
