package draft

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/spec"
	"orch/engine/state"
)

// warnOfFirstCertificates names the host names that work now, and that a draft leaves without a certificate until a CA
// has issued one. old is what the stack runs.
func (d *Draft) warnOfFirstCertificates(v state.View, old *api.StackSpec) {
	if v.Stack(d.Release.Stack).GetStopped() {
		return
	}
	var served []string
	for _, r := range routesOf(old) {
		if r.Tls != api.TLSAcme {
			served = append(served, spec.RouteNames(r)...)
		}
	}
	for _, r := range routesOf(d.Release.Spec) {
		if r.Tls != api.TLSAcme {
			continue
		}
		for _, name := range spec.RouteNames(r) {
			if slices.Contains(served, name) && !certs.HasValid(v, name, time.Now()) {
				d.warnOfFirstCertificate(r, name)
			}
		}
	}
}

func (d *Draft) warnOfFirstCertificate(r *api.RouteSpec, name string) {
	subject := name
	if name == r.Host {
		subject = "it" // the warning begins with the route's host name
	}
	problem := subject + " has no certificate until the CA has issued the first one, so HTTPS fails meanwhile, " +
		"usually for some seconds"
	advice := "make sure that its DNS points to the cluster, and that the CA reaches port 80 or 443; " +
		"if no certificate arrives, run `orch rollback " + d.Release.Stack + "`"
	d.warnOfRoute(r, problem, advice)
}
