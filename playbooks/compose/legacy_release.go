// Legacy: the services that 0.1.0 (2a761d3) has deployed.
//
// 0.1.0 gave some keys another meaning than they have under Compose. A deployed service keeps
// that translation for as long as it gives the tasks that are deployed. A service with the corrected one has a label,
// because the translation of 0.1.0 would hide an edit of such a key. Services from Swarm or from flags don't mean what
// Compose would, so they always keep it.

package compose

import "slices"

// CorrectedSet is the command set since which engines can evaluate the corrected translation.
const CorrectedSet = 12

// isReleased reports whether the tasks of a service, or of a sidecar's service, keep the translation of 0.1.0.
func (l *legacy) isReleased(s *service) bool {
	if l.project.Swarm || l.target.OldEngines {
		return true
	}
	return slices.Contains(l.target.ReleasedServices, l.mainService(s).nameInStack)
}

// isStackReleased is like isReleased, for corrections that replace no task. Those apply as soon as anything in the
// stack changes.
func (l *legacy) isStackReleased() bool {
	return l.project.Swarm || l.target.OldEngines || l.target.IsReleasedStack
}

// defersTask is like isReleased, and also notes the effect that the translation of 0.1.0 has on the key at a path.
func (l *legacy) defersTask(s *service, at []string, effect string) bool {
	if !l.isReleased(s) {
		return false
	}
	l.noteDeferred(at, effect, untilServiceChanges)
	return true
}

// defersStack is like isStackReleased, and also notes the effect on the key at a path.
func (l *legacy) defersStack(at []string, effect string) bool {
	if !l.isStackReleased() {
		return false
	}
	if !l.project.Swarm { // the effects are differences from Docker Compose, which has never run such a project
		l.noteDeferred(at, effect, "the stack's next change")
	}
	return true
}

const untilServiceChanges = "the next change of the service's image or environment"

func (l *legacy) noteDeferred(at []string, effect, until string) {
	switch {
	case l.project.Swarm:
		l.note(at, "%s", effect)
	case l.target.OldEngines:
		l.note(at, "%s, because the cluster runs an earlier version of orch: run `orch upgrade` first", effect)
	default:
		l.note(at, "%s, as an earlier version of orch deployed it; that ends with %s", effect, until)
	}
}

// markTranslation leaves the label out, which is how findReleased recognizes the service at the next deployment.
func (l *legacy) markTranslation(s *service) {
	if !l.isReleased(s) {
		l.importer.markTranslation(s)
	}
}
