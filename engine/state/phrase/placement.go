package phrase

import (
	"strconv"
	"strings"

	"orch/engine/api"
)

// Why a task has no node.
var (
	NoNodes      = with0("no_nodes", "the cluster has no nodes yet")
	NoBetterNode = with0("no_better_node", "no node is better")
	NodeGone     = with0("node_gone", "its node is gone")
	ItsDataIn    = with1[string]("its_data_in", "its data in %s")
	ItsVolume    = with1[string]("its_volume", "its volume %q")
	PinnedGone   = with1[*api.Phrase]("pinned_to_removed_node",
		"%s is on a node that was removed; `orch node rm --abandon-volumes` lets it start on an empty one")
	NodeRefuses       = with2[string, *api.Phrase]("node_does_not_fit", "node %q %s")
	PinnedNodeRefuses = with3[string, *api.Phrase, *api.Phrase]("pinned_node_does_not_fit",
		"node %q, which holds %s, %s")
)

// IsAboutNodes reports whether a task waits because none of the nodes that it may use fits.
func IsAboutNodes(p *api.Phrase) bool {
	code := p.GetCode()
	return IsNoNodeFits(p) || code == NodeRefuses("", IsDown).Code || code == PinnedNodeRefuses("", IsDown, IsDown).Code
}

// Why a node doesn't fit. Each follows a node or, in its second form, a number of nodes: "2 nodes lack memory".
var (
	IsDown    = with0("is_down", "is down", "are down")
	IsDrained = with0("is_drained", "is drained", "are drained")
	IsPaused  = with0("is_paused", "is paused", "are paused")

	IsDrainedToStop = with1[string]("is_drained_to_stop",
		"is drained until `orch node activate %s`", "are drained until `orch node activate %s`")

	HasNoRuntime     = with1[string]("has_no_runtime", "has no runtime %q", "have no runtime %q")
	CannotUseRuntime = with2[string, string]("cannot_use_runtime", "can't use runtime %q (%s)")
	CannotStart      = with0("cannot_start_it", "can't start it")
	HasOlderOrch     = with1[string]("has_older_orch",
		"has an older orch, without %s (run `orch upgrade`)", "have an older orch, without %s (run `orch upgrade`)")
	IsIsolated = with1[string]("cannot_connect_to_containers",
		"can't connect to containers for HTTP or TCP health checks (%s; use health.cmd())")
	HasNoDataPlane = with1[string]("has_no_data_plane",
		"isn't reached by networks across hosts (%s)", "aren't reached by networks across hosts (%s)")
	HasOtherPlatform = with1[string]("has_other_platform",
		"is %s, for which no image was built", "are %s, for which no image was built")
	HasNoNetwork    = with1[string]("has_no_network", "has no network %q", "have no network %q")
	HasNoVolume     = with1[string]("has_no_volume", "has no volume %q", "have no volume %q")
	FailsConstraint = with1[string]("fails_constraint", "fails %q", "fail %q")

	HasMaxPerNode = with1[int]("has_max_per_node",
		"has %s of it already (max_per_node)", "have %s of it already (max_per_node)")
	LacksCPUs    = with1[float64]("lacks_cpus", "lacks cpus (need %s)", "lack cpus (need %s)")
	LacksMemory  = with1[string]("lacks_memory", "lacks memory (need %s)", "lack memory (need %s)")
	HasNoGPU     = with0("has_no_gpu", "has no GPU", "have no GPU")
	LacksGPUs    = with1[int]("lacks_gpus", "lacks GPUs (need %s)", "lack GPUs (need %s)")
	HasPortTaken = with2[string, string]("has_port_taken", "has port %s taken by %s", "have port %s taken by %s")
	KeepsRoom    = with1[string]("keeps_room",
		"keeps its room for %s, which was stopped for an operation on volumes and will start again",
		"keep their room for %s, which was stopped for an operation on volumes and will start again")
)

// noNodeFits is the only code with a list: each part is why nodes don't fit, and the argument at its position is their
// number.
const noNodeFits = "no_node_fits"

// Misfit is a number of nodes that don't fit for the same reason.
type Misfit struct {
	Nodes int
	Why   *api.Phrase
}

// NoNodeFits returns why a task fits on no node.
func NoNodeFits(all []Misfit) *api.Phrase {
	p := &api.Phrase{Code: noNodeFits}
	for _, m := range all {
		p.Args = append(p.Args, strconv.Itoa(m.Nodes))
		p.Parts = append(p.Parts, m.Why)
	}
	return p
}

func noNodeFitsText(p *api.Phrase) string {
	all := make([]string, len(p.Parts))
	for i, why := range p.Parts {
		if p.Args[i] == "1" {
			all[i] = "1 node " + text(why, false)
		} else {
			all[i] = p.Args[i] + " nodes " + text(why, true)
		}
	}
	return "no node fits: " + strings.Join(all, ", ")
}
