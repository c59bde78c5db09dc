package spec

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// Contradict reports whether the constraints of two services keep them apart in any cluster. It only compares
// constraints with a single == or !=.
func Contradict(a, b *api.ServiceSpec) bool {
	for _, x := range plainTerms(a) {
		for _, y := range plainTerms(b) {
			same := strings.EqualFold(x.values[0], y.values[0])
			if x.key == y.key && (same && x.op != y.op || !same && x.op == "==" && y.op == "==") {
				return true
			}
		}
	}
	return false
}

// NamesOneNode reports whether the constraints of a service allow only one node in any cluster.
func NamesOneNode(svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(plainTerms(svc), func(t term) bool {
		return t.op == "==" && NodeValue(&api.Node{Id: "unique", Name: "unique"}, t.key) != ""
	})
}

func plainTerms(svc *api.ServiceSpec) (all []term) {
	for _, text := range svc.GetPlacement().GetConstraints() {
		c, err := ParseConstraint(text)
		if err == nil && len(c.terms) == 1 && (c.terms[0].op == "==" || c.terms[0].op == "!=") {
			all = append(all, c.terms[0])
		}
	}
	return all
}
