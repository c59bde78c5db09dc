package draft

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/spec"
	"orch/engine/state"
)

const (
	// storesStandIns is the command set since which a release can bring stand-ins for certificates.
	storesStandIns = 14
	// delaysRedirects is the command set since which a route can serve plain HTTP until it has a certificate.
	delaysRedirects = 15
)

// bridgeFirstCertificates looks after the host names that work now, and that a draft leaves to a CA which has issued no
// certificate for them yet. Until then, a name keeps the pair of its cert(), and a route without TLS keeps serving
// plain HTTP. Any other name is a risk. old is what the stack runs.
func (b *Builder) bridgeFirstCertificates(v state.View, old *api.StackSpec, d *Draft) error {
	now := time.Now()
	running := routesOf(old)
	own := &certs.Own{View: v, Stack: d.Release.Stack, Open: b.Key.Open}
	d.standIns = nil
	for _, r := range routesOf(d.Release.Spec) {
		r.HadNoTls = v.Cluster().GetVersion() >= delaysRedirects && mayStayPlain(running, r)
		if r.Tls != api.TLSAcme {
			continue
		}
		for _, name := range spec.RouteNames(r) {
			hasValid := certs.HasValid(v, name, now)
			// The stand-in of an earlier change may be older than the pair that is served now.
			hasOneFromCA := hasValid && !state.IsStandIn(v.Certificate(name))
			if !isServedWithoutCA(running, name) || hasOneFromCA {
				continue
			}
			pair, _ := servedFor(own, running, name)
			if !canStandIn(v, pair, now) {
				if !hasValid && !r.HadNoTls {
					d.addCertificateRisk(v, name)
				}
				continue
			}
			key, err := b.Key.Seal(state.CertificateKey(name), pair.Key)
			if err != nil {
				return fmt.Errorf("cannot keep the certificate of %s: %w", name, err)
			}
			d.standIns = append(d.standIns, certs.StandIn(name, pair, key, now))
		}
	}
	return nil
}

// mayStayPlain reports whether a route turns to a CA from plain HTTP, and would expose nothing that isn't exposed now.
// The route keeps that mark, so that an unchanged file plans no change.
func mayStayPlain(running []*api.RouteSpec, r *api.RouteSpec) bool {
	if r.Tls != api.TLSAcme || r.ClientCa != "" {
		return false
	}
	return slices.ContainsFunc(running, func(o *api.RouteSpec) bool {
		isSameRoute := o.Host == r.Host && o.Path == r.Path
		isPlain := o.Tls == api.TLSOff || o.HadNoTls
		// Visitors must not be asked for a password over HTTP because a login was added together with TLS.
		getsLogin := hasLogin(r) && !hasLogin(o)
		return isSameRoute && isPlain && !getsLogin
	})
}

func hasLogin(r *api.RouteSpec) bool { return r.Auth != "" || r.ForwardAuth != nil }

// isServedWithoutCA reports whether a route serves a host name in another way than with a public CA's certificate.
func isServedWithoutCA(routes []*api.RouteSpec, name string) bool {
	return slices.ContainsFunc(routes, func(r *api.RouteSpec) bool {
		return r.Tls != api.TLSAcme && slices.Contains(spec.RouteNames(r), name)
	})
}

// canStandIn reports whether a cluster can go on serving a pair, which may be nil.
func canStandIn(v state.View, pair *certs.Pair, now time.Time) bool {
	return pair != nil && pair.Leaf.NotAfter.After(now) && v.Cluster().GetVersion() >= storesStandIns
}

func (d *Draft) addCertificateRisk(v state.View, name string) {
	if v.Stack(d.Release.Stack).GetStopped() {
		return // nothing works now
	}
	d.addRisk(api.RiskNoCertificate, name+" would be down until the CA has issued its first certificate. If you have "+
		"a certificate for it, first deploy the route with that, which then stays until the new one has arrived.")
}
