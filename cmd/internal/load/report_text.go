package load

import (
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/internal/prose"
	timespan "orch/internal/span"
)

// Omissions returns sentences that name the nodes whose records a history lacks. Nodes with the same reason share one.
func Omissions(r *api.GetHistoryResponse) (sentences []string) {
	nodesByReason := map[string][]string{}
	for _, node := range slices.Sorted(maps.Keys(r.Silent)) {
		nodesByReason[r.Silent[node]] = append(nodesByReason[r.Silent[node]], node)
	}
	for _, reason := range slices.Sorted(maps.Keys(nodesByReason)) {
		nodes := nodesByReason[reason]
		format := "The history of %s is missing: %s."
		if len(nodes) > 1 {
			format = "The history of %s is missing, each for this reason: %s."
		}
		sentences = append(sentences, fmt.Sprintf(format, nameNodes(nodes), reason))
	}
	var gaps []string
	for _, node := range slices.Sorted(maps.Keys(r.Unrecorded)) {
		gaps = append(gaps, fmt.Sprintf("%s (%s)", node, timespan.Coarse(r.Unrecorded[node].AsDuration())))
	}
	if len(gaps) > 0 {
		sentences = append(sentences, "Part of this time was not recorded on "+nameNodes(gaps)+".")
	}
	if len(r.RemovedNodes) > 0 {
		sentences = append(sentences, "The history of removed "+nameNodes(r.RemovedNodes)+" is gone.")
	}
	lacksWholeNodes := len(r.Silent) > 0 || len(r.RemovedNodes) > 0
	if lacksWholeNodes && len(r.Services) > 0 {
		sentences = append(sentences, "Tasks and requests on missing nodes aren't counted, so figures may be too low.")
	}
	return sentences
}

func nameNodes(names []string) string {
	if len(names) == 1 {
		return "node " + names[0]
	}
	return "nodes " + prose.First(10, names)
}

// MarkText says what has happened at a mark.
func MarkText(m *api.HistoryMark) string {
	if m.Release == 0 {
		return "changed to version " + m.Version
	}
	return fmt.Sprintf("release %d (%s), version %s", m.Release, m.Cause, m.Version)
}
