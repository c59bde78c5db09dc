// Legacy: the services that builds before 0.1.0 (5521930) have deployed.
//
// This file tells whether a service keeps the early translation; see legacy_steps.go.

package compose

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// earlyService returns the deployed service of a name, or of a sidecar's name, if it keeps the early translation.
func (l *legacy) earlyService(name string) *api.ServiceSpec {
	isNamed := func(sidecar *api.Sidecar) bool { return sidecar.Name == name }
	for _, early := range l.target.EarlyServices {
		s := spec.Find(l.target.Stack.GetServices(), early)
		if early == name || slices.ContainsFunc(s.GetTask().GetSidecars(), isNamed) {
			return s
		}
	}
	return nil
}

// keepsEarly reports whether a service keeps the early translation. If so, it notes what that means for a key.
func (l *legacy) keepsEarly(s *service, at []string, what string) bool {
	if l.earlyService(s.nameInStack) == nil {
		return false
	}
	l.note(at, "%s, as an earlier version of orch deployed it; that ends with the next change of the service's "+
		"image or environment", what)
	return true
}

// isUsedByEarlyService reports whether a service that keeps the early translation has a secret of the cluster.
func (l *legacy) isUsedByEarlyService(secret string) bool {
	return slices.ContainsFunc(l.target.EarlyServices, func(name string) bool {
		s := l.earlyService(name)
		return slices.ContainsFunc(s.GetTask().GetSecrets(), func(f *api.FileRef) bool { return f.Name == secret }) ||
			slices.ContainsFunc(s.GetRoutes(), func(r *api.RouteSpec) bool {
				return slices.Contains(spec.RouteSecrets(r), secret)
			})
	})
}
