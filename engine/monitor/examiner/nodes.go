package examiner

import (
	"context"
	"slices"
	"time"

	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// checkInterval is the pause between two rounds of the checks that nodes carry out. Each node that checks its
	// networks connects to all others, so a large cluster has a pause of pausePerNode for each of its nodes.
	checkInterval, pausePerNode = 15 * time.Second, time.Second
	// checkedNodes is how many nodes take their turn in a round, and how many more check again after a failure.
	checkedNodes = 3
	// imageRounds is after how many rounds the images are listed, as long as all engines have them.
	imageRounds = 20
)

// nodeChecks is the evidence that only nodes have.
type nodeChecks struct {
	network  []*api.Finding
	images   []*api.ListedImage
	revision int // changes with anything that may be a problem
}

// checkNodes has the nodes check their networks in turns, and lists the images, until ctx ends. It passes the evidence
// to report after each round.
func (l *Loop) checkNodes(ctx context.Context, report func(nodeChecks)) {
	var c nodeChecks
	for round, pause := 0, checkInterval; wake.Sleep(ctx, pause); round++ {
		v := l.Store.View()
		nodes, from := v.Nodes(), []string(nil)
		for _, f := range c.network {
			if len(from) < checkedNodes && !slices.Contains(from, f.Node) {
				from = append(from, f.Node)
			}
		}
		for i := range min(checkedNodes, len(nodes)) {
			if name := nodes[(round*checkedNodes+i)%len(nodes)].Name; !slices.Contains(from, name) {
				from = append(from, name)
			}
		}
		found, _ := Networks(ctx, l.Cluster, from) // it only fails for a node that has just been removed
		lacksCopy := func(i *api.ListedImage) bool { return len(i.Engines) < len(v.Engines()) }
		wasClean := len(c.network) == 0 && !slices.ContainsFunc(c.images, lacksCopy)
		c.network = append(slices.DeleteFunc(slices.Clone(c.network), func(f *api.Finding) bool {
			return slices.Contains(from, f.Node) || v.NodeNamed(f.Node) == nil
		}), found...)
		if len(v.Images()) == 0 {
			c.images = nil
		} else if round%imageRounds == 0 || slices.ContainsFunc(c.images, lacksCopy) {
			c.images, _ = Images(ctx, l.Cluster) // it only fails for an unknown stack
		}
		if !wasClean || len(c.network) > 0 || slices.ContainsFunc(c.images, lacksCopy) {
			c.revision++
		}
		if pause = checkInterval; len(c.network) == 0 { // a failure must be seen again before it has lasted
			pause = max(pause, time.Duration(len(nodes))*pausePerNode)
		}
		report(c)
	}
}
