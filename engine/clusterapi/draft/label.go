package draft

import (
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// missingLabels returns warnings about node labels that services read, and that nodes lack which
// may run them: the text is empty there.
func missingLabels(v state.View, stack *api.StackSpec) []string {
	var warnings []string
	for _, svc := range stack.Services {
		for _, label := range labelsOf(svc, stack.Configs) {
			var without []string
			for _, n := range v.Nodes() {
				if _, has := n.Labels[label]; !has && spec.Fits(svc, n) {
					without = append(without, n.Name)
				}
			}
			if len(without) == 0 {
				continue
			}
			warnings = append(warnings, spec.Problem{Origin: svc.Origin, Text: fmt.Sprintf(
				"warning: service %q reads the node label %q, which is empty on %s: "+
					"set it with `orch node label %s %s=VALUE`",
				svc.Name, label, prose.First(maxNamed, without), without[0], label)}.Error())
		}
	}
	return warnings
}

// labelsOf returns the names of the node labels that a service's texts and configs contain, sorted.
func labelsOf(svc *api.ServiceSpec, configs []*api.ConfigSpec) []string {
	texts := slices.AppendSeq(api.TaskTexts(svc.Task), maps.Values(svc.Labels))
	for _, c := range configs {
		if slices.ContainsFunc(svc.Task.GetConfigs(), func(r *api.FileRef) bool { return r.Name == c.Name }) {
			texts = append(texts, string(c.Content))
		}
	}
	return slices.Sorted(slices.Values(api.NodeLabels(texts...)))
}

// maxNamed is how many nodes a warning names.
const maxNamed = 5
