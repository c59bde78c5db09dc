package draft

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/spec"
	"orch/engine/state"
)

// settleOwnCertificates gives each route whose cert() is no usable pair the last good one, refuses a pair that would
// break a working route, and warns of what is wrong. It needs the digests of the routes' secrets.
func (b *Builder) settleOwnCertificates(v state.View, old *api.StackSpec, d *Draft) error {
	stack := d.Release.Spec
	own := &certs.Own{View: v, Stack: stack.Name, Open: b.Key.Open, Unstored: d.newSecrets}
	running := routesOf(old)
	for _, r := range routesOf(stack) {
		r.LastGoodPair = nil
		if r.Tls != api.TLSSecret {
			continue
		}
		unchanged := withSamePair(running, r)
		if unchanged != nil {
			r.LastGoodPair = proto.CloneOf(unchanged.LastGoodPair) // so that an unchanged file plans no change
		}
		if d.isBlind {
			continue // the rest would tell a caller who may not deploy the stack about the values
		}
		if _, err := own.Read(certs.DeclaredPair(r)); err != nil && unchanged == nil {
			r.LastGoodPair = lastGoodPair(own, running, r)
			if r.LastGoodPair == nil && replacesWorkingRoute(running, r) {
				return refusal(Blocked, spec.Problem{Origin: r.Origin, Text: fmt.Sprintf(
					"route %q would stop working, as %v: %s", r.Host, err, own.RepairAdvice(r, stack.Secrets, err))})
			}
		}
		if err := d.checkReplacedPairs(own, running, r); err != nil {
			return err
		}
		if d.hasNewContent || unchanged == nil {
			d.warnOfOwnCertificate(own, r)
		}
	}
	return nil
}

func routesOf(stack *api.StackSpec) (all []*api.RouteSpec) {
	for _, svc := range stack.GetServices() {
		all = append(all, svc.Routes...)
	}
	return all
}

// withSamePair returns the running route for the same requests if it declares the same values of secrets, or else nil.
func withSamePair(running []*api.RouteSpec, r *api.RouteSpec) *api.RouteSpec {
	for _, o := range running {
		if o.Host == r.Host && o.Path == r.Path && proto.Equal(certs.DeclaredPair(o), certs.DeclaredPair(r)) {
			return o
		}
	}
	return nil
}

// lastGoodPair returns what is served now for a route's host name, or else from its secrets, as for a route that is
// added in the middle of a renewal. It returns nil if there is nothing.
func lastGoodPair(own *certs.Own, running []*api.RouteSpec, r *api.RouteSpec) *api.CertificatePair {
	if pair, secrets := servedFor(own, running, r.Host); pair != nil {
		return proto.CloneOf(secrets)
	}
	for _, o := range running {
		if pair, secrets := own.Served(o); pair != nil && o.Certificate == r.Certificate && o.Key == r.Key {
			return proto.CloneOf(secrets)
		}
	}
	return nil
}

// servedFor returns the pair that is served now for a host name, and its secrets. It returns nil if there is none.
func servedFor(own *certs.Own, running []*api.RouteSpec, name string) (*certs.Pair, *api.CertificatePair) {
	for _, o := range running {
		if !slices.Contains(spec.RouteNames(o), name) {
			continue
		}
		if pair, secrets := own.Served(o); pair != nil {
			return pair, secrets
		}
	}
	return nil, nil
}

// checkReplacedPairs refuses a route's pair if clients would reject it for a host name whose present pair they accept.
func (d *Draft) checkReplacedPairs(own *certs.Own, running []*api.RouteSpec, r *api.RouteSpec) error {
	for _, name := range spec.RouteNames(r) {
		served, _ := servedFor(own, running, name)
		if served == nil {
			continue
		}
		worse := own.Regression(r, name, served, d.Release.Spec.Secrets, time.Now())
		if worse == nil {
			continue
		}
		if worse.IsOutage {
			return refusal(Blocked, spec.Problem{Origin: r.Origin, Text: fmt.Sprintf(
				"route %q would stop working, as %s; %s. If you do want to serve that certificate, first deploy the "+
					`route with tls = "internal", and then with cert() again`, name, worse.Text, worse.Advice)})
		}
		d.warnOfRoute(r, worse.Text, worse.Advice)
	}
	return nil
}

// replacesWorkingRoute reports whether a route's host name is served now without a cert() of this stack. There is no
// pair to keep then, so an unusable one would be an outage.
func replacesWorkingRoute(running []*api.RouteSpec, r *api.RouteSpec) bool {
	isServed := r.TakeOver != ""
	for _, o := range running {
		if !slices.Contains(spec.RouteNames(o), r.Host) {
			continue
		}
		if o.Tls == api.TLSSecret {
			return false // it is broken already, and its repair may take two steps
		}
		isServed = true
	}
	return isServed
}

// warnOfOwnCertificate adds what `orch doctor` will say about a route's certificate. A problem that several host names
// share is only named for the first.
func (d *Draft) warnOfOwnCertificate(own *certs.Own, r *api.RouteSpec) {
	for _, name := range spec.RouteNames(r) {
		for _, p := range own.Status(r, name, d.Release.Spec.Secrets, time.Now()).Problems {
			d.warnOfRoute(r, p.Text, p.Advice)
		}
	}
}

func (d *Draft) warnOfRoute(r *api.RouteSpec, problem, advice string) {
	text := fmt.Sprintf("warning: route %s: %s; %s", r.Host, problem, advice)
	if !slices.Contains(d.Warnings, text) {
		d.warn(text)
	}
}
