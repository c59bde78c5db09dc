package problem

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// examineOwnCertificates reports what is wrong with the certificates that routes have in secrets.
func (ev *Evidence) examineOwnCertificates(add func(Finding)) {
	type hostProblem struct{ host, kind string }
	isReported := map[hostProblem]bool{} // a host name may have routes for several paths
	for _, r := range ev.Routes {
		if ev.isInStoppedStack(r.Service) {
			continue
		}
		for _, p := range r.OwnCertificate.GetProblems() {
			// A name that is redirected shares all other problems with the route's own name.
			isRepeated := r.Redirect != "" && p.Kind != api.OwnCertificateOtherNames
			if isRepeated || isReported[hostProblem{r.Host, p.Kind}] {
				continue
			}
			isReported[hostProblem{r.Host, p.Kind}] = true
			add(ownCertificateFinding(r, p))
		}
	}
}

func ownCertificateFinding(r *api.RouteStatus, p *api.OwnCertificateProblem) Finding {
	route := subject(KindRoute, r.Host)
	switch p.Kind {
	case api.OwnCertificateUnusable:
		// While the last good pair is served, an operator is probably between the two rotations of a renewal.
		isServed := r.OwnCertificate.ExpiresAt != nil
		return route.finding(CodeCertificateUnusable, p.Text, p.Advice).criticalIf(!isServed).plannedIf(isServed)
	case api.OwnCertificateExpiring:
		f := route.finding(CodeCertificateExpiring, p.Text, p.Advice)
		f.hasNoEvent = true // certificate.expiring tells the same
		return f
	case api.OwnCertificateExpired, api.OwnCertificatePremature:
		return route.finding(CodeCertificateNotValid, p.Text, p.Advice).critical()
	default: // a CDN in front of the nodes may accept a certificate for other names, so that is only a warning
		return route.finding(CodeCertificateWrongName, p.Text, p.Advice)
	}
}

func (ev *Evidence) isInStoppedStack(service string) bool {
	stack, _ := spec.SplitServiceID(service)
	return slices.ContainsFunc(ev.Stacks, func(s *api.StackStatus) bool { return s.Stack == stack && s.Stopped })
}
