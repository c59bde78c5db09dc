// Legacy: engines up to 0.2.0 send no verdict, and only name a failed node in the text of a service's reason.

package problem

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/verdict"
)

// stackVerdict returns the verdict of a stack.
func (ev *Evidence) stackVerdict(s *api.StackStatus) verdict.Verdict {
	if s.Health == nil {
		return verdict.InferWithRelease(s, ev.FailedReleases[s.Stack])
	}
	return verdict.OfStack(s)
}

// nodeInReason returns the node that an older engine names as the reason why a service lacks tasks, or the zero value.
func (ev *Evidence) nodeInReason(svc *api.ServiceStatus) Subject {
	if svc.Health != nil || verdict.KeepsFailing(svc) {
		return Subject{}
	}
	for _, n := range ev.Nodes {
		if strings.Contains(svc.Reason, fmt.Sprintf("node %q", n.Name)) {
			return subject(KindNode, n.Name)
		}
	}
	return Subject{}
}
