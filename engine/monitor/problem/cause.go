package problem

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
)

// fold moves each finding that has a cause into the consequences of the finding at the end of its chain of causes. The
// checks only name a cause that explains the whole finding, so a fault that would outlast it remains one of its own.
//
// If node a is down, the finding about its database names the node as its cause, and those about the database's clients
// name the database. Only the node's finding is left. A finding whose cause has no finding stays where it is.
func fold(all []Finding) (folded []Finding) {
	causeIndex := indexCauses(all)
	roots := make([]int, len(all))
	consequences := map[int][]Finding{} // by the index of their root
	for i, f := range all {
		roots[i] = rootOf(i, all, causeIndex)
		if roots[i] == i {
			continue
		}
		// Every webhook that would hear of it also hears of a service of the same stack.
		hasCauseInStack := f.cause.Stack != "" && f.cause.Stack == f.Subject.Stack
		if hasCauseInStack && !f.outlastsCause() && !f.isNews {
			f.hasNoEvent = true
		}
		consequences[roots[i]] = append(consequences[roots[i]], f)
	}
	for i, f := range all {
		if roots[i] == i {
			folded = append(folded, f.withConsequences(consequences[i]))
		}
	}
	return folded
}

// indexCauses returns the index of the worst finding about each subject that may explain others.
func indexCauses(all []Finding) map[Subject]int {
	index := map[Subject]int{}
	for i, f := range all {
		if f.explains == (Subject{}) {
			continue
		}
		other, exists := index[f.explains]
		if !exists || f.Severity > all[other].Severity {
			index[f.explains] = i
		}
	}
	return index
}

// rootOf returns the index of the finding at the end of a finding's chain of causes, which may be its own.
func rootOf(start int, all []Finding, causeIndex map[Subject]int) int {
	root := start
	for steps := range len(all) {
		next, isExplained := causeIndex[all[root].cause]
		if !isExplained {
			return root
		}
		if all[start].outlastsCause() && (steps > 0 || !all[next].isOutage()) {
			return start // a release is only listed under the outage that keeps it failed, and not under a node
		}
		root = next
	}
	return start // services of several stacks blame each other
}

// outlastsCause reports whether a finding may still need an operator once its cause is gone.
func (f Finding) outlastsCause() bool {
	return f.Code == CodeReleaseFailed || f.Code == CodeReleaseHalted
}

func (f Finding) isOutage() bool { return f.Code == CodeServiceUnready || f.Code == CodeServiceFailing }

// withConsequences attaches the findings that f explains, the worst first, and makes it at least as severe as they are.
func (f Finding) withConsequences(all []Finding) Finding {
	if len(all) == 0 {
		return f
	}
	order := []Kind{KindStack, KindService, KindVolume, KindBackup, KindNode} // what users notice comes first
	slices.SortStableFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(b.Severity, a.Severity),
			slices.Index(order, a.Subject.Kind)-slices.Index(order, b.Subject.Kind))
	})
	f.Consequences = all
	f.Severity = max(f.Severity, all[0].Severity)
	return f
}

// blame returns a finding with the dependency or the node that the cause of a verdict names. cause may be nil.
func (ev *Evidence) blame(f Finding, cause *api.VerdictCause) Finding {
	switch {
	case cause.GetDependency() != "":
		dependency := subject(KindService, cause.Dependency)
		// A dependency that an operator has stopped has no problem of its own, whose advice would say what to do.
		if command := startCommand(ev.stackOf(dependency), ev.serviceOf(dependency)); command != "" {
			f.Fix = Fix{Advice: "run `" + command + "`"}
		}
		f.isNews = ev.hasFailedLongAfter(f.Subject, dependency)
		return f.causedBy(dependency)
	case cause.GetNode() != "" && !ev.isUnrelatedMisfit(cause):
		return f.causedBy(subject(KindNode, cause.Node))
	}
	return f
}

// sameIncident is for how long after a dependency has failed its alarm also speaks for the services that need it.
const sameIncident = 15 * time.Minute

// hasFailedLongAfter reports whether a service is known to have worked for long without its dependency, as a site does
// without its cache. Whoever got the first alarm may have decided that it can wait.
func (ev *Evidence) hasFailedLongAfter(service, dependency Subject) bool {
	own := ev.serviceOf(service).GetHealth().GetSince()
	other := ev.serviceOf(dependency).GetHealth().GetSince()
	return own != nil && other != nil && own.AsTime().Sub(other.AsTime()) > sameIncident
}

// isUnrelatedMisfit reports whether a task doesn't fit on a node that is up, as for lack of memory. No other problem of
// that node explains this.
func (ev *Evidence) isUnrelatedMisfit(cause *api.VerdictCause) bool {
	isMisfit := cause.Code == api.CauseNoNode || cause.Code == api.CauseNodePaused
	return isMisfit && ev.nodeNamed(cause.Node).GetStatus() == api.NodeUp
}

// stoppedNodes returns a finding for each node that is drained with --stop, if only that explains some other findings.
func (ev *Evidence) stoppedNodes(others []Finding) (all []Finding) {
	causeIndex := indexCauses(others)
	for _, n := range ev.Nodes {
		node := subject(KindNode, n.Name)
		if _, hasOtherCause := causeIndex[node]; hasOtherCause || !n.DrainStops {
			continue
		}
		if slices.ContainsFunc(others, func(f Finding) bool { return f.cause == node }) {
			f := node.finding(CodeNodeStopped, "it is drained with --stop, so the tasks that need it can't run",
				"when you are done with it, run `orch node activate "+n.Name+"`")
			f.Severity = Note // it becomes as severe as its consequences
			all = append(all, f.withRemedy(RemedyActivateNode).asCause().planned())
		}
	}
	return all
}
