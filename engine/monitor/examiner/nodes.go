package examiner

import (
	"context"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/state"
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
	network  []*api.Finding // the checks that have failed, and the notes
	images   []*api.ListedImage
	revision int // changes with anything that may be a problem
}

// checkNodes has the nodes check their networks in turns, and lists the images, until ctx ends. It passes the evidence
// to report after each round.
func (l *Loop) checkNodes(ctx context.Context, report func(nodeChecks)) {
	var checks nodeChecks
	pause := checkInterval
	for round := 0; wake.Sleep(ctx, pause); round++ {
		v := l.Store.View()
		nodes := v.Nodes()
		before := checks
		checks.updateNetwork(ctx, l.Cluster, v, checks.nodesToAsk(v, round))
		checks.updateImages(ctx, l.Cluster, v, round)
		// A new revision causes an examination (see fingerprint). Only a clean round after a clean round needs none.
		// Notes may stay for good, so they only count when they change.
		if !before.isClean(v) || !checks.isClean(v) || len(before.network) != len(checks.network) {
			checks.revision++
		}
		report(checks)

		pause = max(checkInterval, time.Duration(len(nodes))*pausePerNode)
		if checks.hasFailure() {
			pause = checkInterval // a failure must be seen again before it counts as having lasted
		}
	}
}

func (c *nodeChecks) isClean(v state.View) bool { return !c.hasFailure() && !c.lacksImageCopy(v) }

func (c *nodeChecks) hasFailure() bool {
	return slices.ContainsFunc(c.network, func(f *api.Finding) bool { return !f.Ok })
}

func (c *nodeChecks) lacksImageCopy(v state.View) bool {
	return slices.ContainsFunc(c.images, func(i *api.ListedImage) bool { return len(i.Engines) < len(v.Engines()) })
}

// nodesToAsk returns the names of the nodes that check their networks in a round: some whose last check has failed,
// those with an acknowledged failure that this leader hasn't seen, and those whose turn it is.
func (c *nodeChecks) nodesToAsk(v state.View, round int) (names []string) {
	for _, failure := range c.network {
		if !failure.Ok && len(names) < checkedNodes && !slices.Contains(names, failure.Node) {
			names = append(names, failure.Node)
		}
	}
	acknowledged := slices.Concat(
		acknowledgedSubjects(v, problem.CodeNetworkFailing), acknowledgedSubjects(v, problem.CodePortBlocked))
	for _, name := range acknowledged {
		isSeen := slices.ContainsFunc(c.network, func(failure *api.Finding) bool { return failure.Node == name })
		if !isSeen && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	nodes := v.Nodes()
	for i := range min(checkedNodes, len(nodes)) {
		next := nodes[(round*checkedNodes+i)%len(nodes)]
		if !slices.Contains(names, next.Name) {
			names = append(names, next.Name)
		}
	}
	return names
}

// updateNetwork has some nodes check their networks, and keeps the earlier failures of the others.
func (c *nodeChecks) updateNetwork(ctx context.Context, cluster Cluster, v state.View, asked []string) {
	found, _ := Networks(ctx, cluster, asked) // it only fails for a node that has just been removed

	var earlier []*api.Finding // a new slice, because the old one has been passed to another goroutine
	for _, failure := range c.network {
		if !slices.Contains(asked, failure.Node) && v.NodeNamed(failure.Node) != nil {
			earlier = append(earlier, failure)
		}
	}
	c.network = append(earlier, found...)
}

func (c *nodeChecks) updateImages(ctx context.Context, cluster Cluster, v state.View, round int) {
	isAcknowledged := len(acknowledgedSubjects(v, problem.CodeImageMissing)) > 0
	if len(v.Images()) == 0 {
		c.images = nil
	} else if round%imageRounds == 0 || c.lacksImageCopy(v) || isAcknowledged {
		c.images, _ = Images(ctx, cluster) // it only fails for an unknown stack
	}
}
