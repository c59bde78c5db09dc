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

// storesStandIns is the command set since which a release can bring stand-ins for certificates.
const storesStandIns = 14

// bridgeFirstCertificates looks after the host names that work now, and that a draft leaves to a CA which has issued no
// certificate for them yet. A name keeps the pair of its cert() until then. One without a pair gets a warning. old is
// what the stack runs.
func (b *Builder) bridgeFirstCertificates(v state.View, old *api.StackSpec, d *Draft) error {
	now := time.Now()
	running := routesOf(old)
	own := &certs.Own{View: v, Stack: d.Release.Stack, Open: b.Key.Open}
	d.standIns = nil
	for _, r := range routesOf(d.Release.Spec) {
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
				if !hasValid {
					d.warnOfFirstCertificate(v, r, name)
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

func (d *Draft) warnOfFirstCertificate(v state.View, r *api.RouteSpec, name string) {
	if v.Stack(d.Release.Stack).GetStopped() {
		return // nothing works now
	}
	subject := name
	if name == r.Host {
		subject = "it" // the warning begins with the route's host name
	}
	problem := subject + " has no certificate until the CA has issued the first one, so all requests fail meanwhile, " +
		"usually for some seconds"
	// The draft may be a rollback itself, after which one without a number would go further back.
	current := currentRelease(v, v.Stack(d.Release.Stack))
	advice := fmt.Sprintf("make sure that its DNS points to the cluster, and that the CA reaches port 80 or 443; "+
		"if no certificate arrives, run `orch rollback %s %d`", d.Release.Stack, current.GetNumber())
	d.warnOfRoute(r, problem, advice)
}
