// Legacy: the settings and images of services as builds before 0.1.0 (5521930) and 0.1.0 (2a761d3) translated them.

package compose

import (
	"path"
	"slices"

	"orch/engine/api"
)

func (l *legacy) setDefaultRestart(s *service) {
	alwaysRestarts := l.earlyService(s.nameInStack).GetRestart().GetCondition() == api.RestartAny
	if alwaysRestarts && l.keepsEarly(s, s.path, "it is also restarted after exit code 0") {
		return
	}
	l.importer.setDefaultRestart(s)
}

func (l *legacy) readServiceKey(s *service, key string, at []string, v any) {
	wasIgnored := key == "cpu_quota" || key == "volumes_from"
	if wasIgnored && l.keepsEarly(s, at, key+" is left out") {
		return
	}
	l.importer.readServiceKey(s, key, at, v)
}

func (l *legacy) sidecarCondition(s *service) node {
	runs := l.importer.sidecarCondition(s)
	if runs != nil && l.keepsEarly(s, below(s.path, "profiles"), "this sidecar also runs if its profile is off") {
		return nil
	}
	return runs
}

const notBuilt = "orch doesn't build the image, but runs the one from `docker compose build`"

func hasContextsOrSSH(b *api.BuildSpec) bool { return len(b.GetContexts())+len(b.GetSsh()) > 0 }

func hasSecretFromVariable(b *api.BuildSpec) bool {
	return slices.ContainsFunc(b.GetSecrets(), func(s *api.BuildSecret) bool { return s.Env != "" })
}

// supportedBuild leaves out the builds that an older translation didn't have: all of them before 0.1.0, and later those
// that FindUnbuilt names.
func (l *legacy) supportedBuild(s *service) *api.BuildSpec {
	at := below(s.path, "build")
	b := l.importer.supportedBuild(s)
	if b == nil || l.keepsEarly(s, at, notBuilt) {
		return nil
	}
	if l.target.OldEngines && hasContextsOrSSH(b) {
		l.note(at, "%s: ssh and additional_contexts need `orch upgrade` first", notBuilt)
		return nil
	}
	if slices.ContainsFunc(l.target.Unbuilt, func(program string) bool { return path.Base(program) == s.nameInStack }) {
		l.note(at, "%s, as it is deployed; that ends with `orch deploy --rebuild`, or with %s",
			notBuilt, untilServiceChanges)
		return nil
	}
	return b
}

func (l *legacy) buildCaches(at []string, v any) []string {
	if l.target.OldEngines {
		l.note(at, "%s is left out: it needs `orch upgrade` first", ownKey(at))
		return nil
	}
	return l.importer.buildCaches(at, v)
}

// buildChoice promises no build on old engines, which can't look up whether an image exists.
func (l *legacy) buildChoice(s *service) BuildChoice {
	if _, isChosen := l.target.Builds[s.nameInStack]; l.target.OldEngines && !isChosen {
		return BuildChoice{Note: buildLeftOutNote}
	}
	return l.importer.buildChoice(s)
}
