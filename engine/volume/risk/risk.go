// Package risk finds what depends on one particular node: the sites that are down for as long as it is, and the data
// that no other node has. It is pure. It only knows the dependencies that playbooks declare.
package risk

import (
	"maps"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// ByNode returns the risks for the sites and volumes of a stack, or of all stacks for "". They are sorted by node.
func ByNode(v state.View, stack string, now time.Time) (all []*api.NodeRisk) {
	risks := map[string]*api.NodeRisk{}
	riskOf := func(node string) *api.NodeRisk {
		if risks[node] == nil {
			risks[node] = &api.NodeRisk{Node: node}
		}
		return risks[node]
	}
	for _, s := range sitesOf(v, stack) {
		for _, node := range s.nodes() {
			r := riskOf(node)
			r.Sites = append(r.Sites, s.name)
		}
	}
	backups := indexBackups(v, stack, now)
	for _, row := range onlyCopies(v, stack) {
		r := riskOf(v.Node(row.NodeId).Name)
		r.Volumes = append(r.Volumes, riskOfVolume(v, row, backups, now))
	}
	for _, node := range slices.Sorted(maps.Keys(risks)) {
		r := risks[node]
		slices.Sort(r.Sites)
		r.Sites = slices.Compact(r.Sites) // a port may be published for both TCP and UDP
		all = append(all, r)
	}
	return all
}
