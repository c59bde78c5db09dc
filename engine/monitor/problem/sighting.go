package problem

import (
	"fmt"
	"slices"
	"strings"
)

// A finding is what one examination reports. A row (api.Problem) records that operators were told of a problem. Several
// findings may belong to one row: while shop/web crashes, it is unready, then restarting, then unready again, and that
// should be one alarm. So the findings of each examination are reduced to one sighting for each row. A trackedProblem
// adds up how long the sightings have lasted, and Watch raises or ends the row.

// sighting is how a problem shows in one examination.
type sighting struct {
	Finding
	hasOutsideCause bool // a node or a service of another stack explains it
	isSilenced      bool // see Finding.needsNoAlarm
}

// outageCodes are all one problem for the clients of a service, however that shows at the moment. They share a row.
var outageCodes = append([]Code{
	CodeServiceUnready, CodeServiceFailing, CodeRoleVacant, CodeNotListening, CodeRequestsFailing,
}, unreadyReasons...)

// unreadyReasons are the codes that say why tasks aren't ready.
var unreadyReasons = []Code{CodeOutOfMemory, CodeOutOfPids, CodeTaskPaused, CodeTaskRestarting}

// id returns the id of a finding's row.
func (f Finding) id() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s %s", f.Subject.Kind, f.Subject.ID, rowCode(f.Code), f.part))
}

// rowCode returns the code that stands for all those which share a row with this one.
func rowCode(code Code) Code {
	if slices.Contains(outageCodes, code) {
		return CodeServiceUnready
	}
	if code == CodeDiskFilling {
		return CodeDiskFull // a forecast that comes true has got worse, and must not be announced as over
	}
	return code
}

// sightings has the worst finding for each row, by its id.
type sightings map[string]sighting

// sightingsOf returns the sightings for the result of an examination. A finding's consequences are the findings that it
// explains, such as the outage of a service on a node that is down. They get sightings too.
func sightingsOf(found []Finding) sightings {
	all := sightings{}
	affectedStacks := map[string]bool{} // those with a service that a node's problem affects
	for _, f := range found {           // findings about nodes come first
		// Requests probably fail because the service needs another one of its stack, whose node has failed.
		isSideEffect := f.Code == CodeRequestsFailing && affectedStacks[f.Subject.Stack]
		all.add(sighting{Finding: f, hasOutsideCause: isSideEffect})

		isOfNode := f.Subject.Kind == KindNode
		for _, consequence := range f.Consequences {
			if f.Planned { // while a node reboots, its services get as much time as it does
				consequence.Planned = true
				consequence.isInPlannedOutage = isOfNode || f.isInPlannedOutage
			}
			all.add(sighting{Finding: consequence, hasOutsideCause: f.isOutsideCauseOf(consequence)})
			if isOfNode && consequence.Subject.Kind == KindService {
				affectedStacks[consequence.Subject.Stack] = true
			}
		}
	}
	return all
}

// isOutsideCauseOf reports whether a finding is about a node or another stack, and its alarm speaks for a consequence.
func (f Finding) isOutsideCauseOf(consequence Finding) bool {
	isOfNode := f.Subject.Kind == KindNode
	if isOfNode && consequence.Code == CodeRequestsFailing {
		return true // on a quiet site, that begins anew with each visit
	}
	isOfOtherStack := f.Subject.Stack != consequence.Subject.Stack
	return (isOfNode || isOfOtherStack) && !consequence.isNews
}

// add keeps the worse of two sightings for the same row, or merges an outage with its reason.
func (all sightings) add(s sighting) {
	if s.Code == CodeInMaintenance || s.IsRoutine() {
		return // an operator has asked for it, so it never becomes an event
	}
	if s.Severity == Transient {
		s.Planned = true // it gets as much time as a planned one
	}
	id := s.id()
	old, exists := all[id]
	// Examine lists a service's outage before its symptoms, so the reason always comes second.
	isUnexplainedOutage := old.Code == CodeServiceUnready && !old.hasOutsideCause
	if isUnexplainedOutage && slices.Contains(unreadyReasons, s.Code) {
		all[id] = explainOutage(old, s)
	} else if !exists || s.Severity > old.Severity {
		all[id] = s
	}
	// The finding that was dropped may be the one with a consequence that counts.
	merged := all[id]
	merged.isSilenced = s.needsNoAlarm() && (!exists || old.isSilenced)
	all[id] = merged
}

// explainOutage merges an outage into its reason. For example, the message then starts with a lack of memory, and
// advises raising the limit.
func explainOutage(outage, reason sighting) sighting {
	reason.Severity = max(reason.Severity, outage.Severity)
	reason.Problem += "; " + outage.Problem
	return reason
}
