package problem

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// Examine returns all problems, the cluster's first.
// Callers show them in this order, and sightingsOf relies on nodes coming before stacks.
func (ev *Evidence) Examine() (all []Finding) {
	add := func(f Finding) { all = append(all, f) }
	if ev.Info.Leader == "" {
		add(NoLeader(ev.Info))
	}
	ev.examineCommits(add)
	ev.examineEngines(add)
	for _, n := range ev.Nodes {
		ev.examineNode(n, add)
	}
	endOfNodes := len(all)
	ev.examineNetworks(add)
	ev.examineVersions(add)
	ev.examineVolumes(add)
	ev.examineBackups(add)
	ev.examineImages(add)
	for _, s := range ev.Stacks {
		ev.examineStack(s, add)
	}
	ev.examineLeaks(add)
	ev.examineStandings(add)
	ev.examineForwardAuth(add)
	ev.examineCertificates(add)
	ev.examineOwnCertificates(add)
	ev.examineWebhooks(add)
	all = slices.Insert(all, endOfNodes, ev.stoppedNodes(all)...)
	ev.markAcknowledged(all)
	ev.blameHosts(all)
	return fold(all)
}

func (ev *Evidence) examineEngines(add func(Finding)) {
	for _, e := range ev.Info.Engines {
		if e.Damage != "" {
			add(ev.damagedEngine(e))
		} else if e.State == api.EngineUnreachable {
			advice := restartAdvice
			if ev.Info.Autolock {
				advice += "; on that host, run `orch cluster unlock` if it has restarted"
			}
			// If the node is down too, fold makes this a consequence of that finding.
			node := subject(KindNode, e.Name)
			add(node.finding(CodeEngineUnreachable, "it can't be reached", advice).called("engine " + e.Name).
				causedBy(node))
		}
	}
}

func (ev *Evidence) examineVersions(add func(Finding)) {
	nodes := map[string][]string{} // by version
	for _, n := range ev.Nodes {
		if version := n.Facts.GetVersion(); version != "" {
			nodes[version] = append(nodes[version], n.Name)
		}
	}
	if len(nodes) <= 1 {
		return
	}
	var groups []string
	for _, version := range slices.Sorted(maps.Keys(nodes)) {
		groups = append(groups, version+" on "+strings.Join(nodes[version], ", "))
	}
	problem := "they run different versions of orch: " + strings.Join(groups, "; ")
	f := subject(KindCluster, "").finding(CodeMixedVersions, problem, "run `orch upgrade`")
	add(f.called("nodes").planned()) // an upgrade is probably under way
}

func (ev *Evidence) examineWebhooks(add func(Finding)) {
	for _, h := range ev.Webhooks {
		if h.Error != "" {
			add(subject(KindWebhook, h.Name).finding(CodeWebhookFailing, h.Error, "run `orch webhook test "+h.Name+"`").
				withRemedy(RemedyTestWebhook))
		}
	}
}

// NoLeader returns the finding for an engine that has answered without a leader.
func NoLeader(info *api.InfoResponse) Finding {
	if info.CutOff {
		advice := "check the network between this engine and the leader, on both hosts; " +
			"to see the cluster's current state, run `orch doctor` on another engine's host"
		return subject(KindCluster, "").finding(CodeEngineCutOff, info.Reason, advice).critical()
	}
	problem := "it has no leader: " + cmp.Or(info.Reason, "the reason isn't known")
	advice := "start the engines that are down; if they run, the one that has answered may only be cut off from the " +
		"leader, so run `orch doctor` on another engine's host, and check the network between them; " +
		"only if they are lost for good, see `orch cluster recover --help`"
	return subject(KindCluster, "").finding(CodeNoLeader, problem, advice).critical()
}
