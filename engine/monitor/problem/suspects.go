package problem

import (
	"fmt"
	"slices"

	"orch/internal/prose"
)

// hostSymptoms are the findings about a service that a fault of a host's network or disk can cause.
var hostSymptoms = []Code{
	CodeServiceUnready, CodeServiceFailing, CodeNotListening, CodeRequestsFailing, CodeRequestsWorse, CodeRequestsSlow,
	CodeRequestsUnreliable, CodeTaskRestarting,
}

// blameHosts keeps an operator from treating services while a network or a disk is at fault. It changes the findings.
func (ev *Evidence) blameHosts(all []Finding) {
	var suspects []string
	for _, f := range all {
		if f.suspect != "" && f.Acknowledgement == nil && !slices.Contains(suspects, f.suspect) {
			suspects = append(suspects, f.suspect)
		}
	}
	if len(suspects) == 0 {
		return
	}
	for i, f := range all {
		hasOtherCause := f.cause != Subject{}
		if hasOtherCause || !slices.Contains(hostSymptoms, f.Code) {
			continue
		}
		// Nothing shows whether this service needs what is broken, so it keeps its own finding and advice.
		all[i].Advice = fmt.Sprintf("first fix %s, which may be the cause; apart from that, %s",
			prose.FirstFew(suspects), f.Advice)
		all[i].See = Subject{} // a link can't replace this advice
		if node := ev.nodeThatCutsOff(f.Subject.ID); node != "" {
			all[i].cause = linksOf(node)
		}
	}
}
