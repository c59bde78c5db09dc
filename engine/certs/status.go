package certs

import (
	"crypto/sha256"
	"fmt"
	"net/url"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// Statuses returns the states of the certificates of all host names.
func Statuses(v state.View, now time.Time) map[string]*api.CertificateStatus {
	all := map[string]*api.CertificateStatus{}
	// A name has its own certificate, whose source is TLSAcme or TLSInternal, or is covered by a wildcard's.
	own, covered := splitByWildcard(v)
	for name, source := range own {
		all[name] = status(v, name, source, now)
	}
	for name, wildcard := range covered {
		all[name] = all[wildcard]
	}
	return all
}

// HasValid reports whether a route with api.TLSAcme would have a certificate for a host name at once. That is the
// name's own, or its wildcard's under the rule of splitByWildcard. No route needs to have the name yet.
func HasValid(v state.View, name string, now time.Time) bool {
	c := v.Certificate(name)
	if wildcard := wildcardFor(name); c == nil && Names(v)[wildcard] == api.TLSAcme {
		c = v.Certificate(wildcard)
	}
	return isIssued(c) && c.ExpiresAt.AsTime().After(now)
}

// status returns the state of one name's certificate, which is pending unless a case below says otherwise. Obstacles
// come first, so that a renewal which fails is shown while the old certificate is still valid.
func status(v state.View, name, source string, now time.Time) *api.CertificateStatus {
	c := v.Certificate(name)
	issuerIDs := issuers(state.WithRouteDefaults(v.RouteSettings()), source)
	s := &api.CertificateStatus{
		State: api.CertificatePending, ExpiresAt: c.GetExpiresAt(), RenewsAt: c.GetRenewsAt(), Issuer: c.GetIssuer(),
		RenewsEarly: c.GetRenewsEarly(), Explanation: c.GetExplanation(),
	}
	if isIssued(c) {
		sum := sha256.Sum256(c.Chain[0])
		s.Digest = sum[:]
	}
	needsCertificate := !isIssued(c) || !c.RenewsAt.AsTime().After(now)
	last := lastFailure(v, c, issuerIDs)
	o := c.GetOrder()
	// A failure is only shown until the next order is placed.
	isFailing := last != nil && (o == nil || last.At.AsTime().After(o.CreatedAt.AsTime()))
	switch {
	case needsCertificate && source == api.TLSAcme && len(Challenges(v.RouteSettings(), name, c)) == 0:
		s.Reason = `CAs verify a "*" by DNS, which the cluster can't change yet: ` +
			"`orch route settings` with --dns-server or --dns-exec"
	case isFailing:
		s.State = api.CertificateFailing
		s.Reason = fmt.Sprintf("%s: %s", CA(last.Issuer), last.Reason)
		if retryAt := nextAttempt(v, c, issuerIDs, now); retryAt.After(now) {
			s.RetryAt = timestamppb.New(retryAt)
		}
	case isIssued(c) && c.ExpiresAt.AsTime().After(now):
		s.State = api.CertificateValid
	case source == api.TLSAcme && v.IsRehearsal():
		s.Reason = "this cluster is a rehearsal, which orders no certificates"
	case o == nil:
		s.Reason = "to be issued by " + CA(issuerIDs[0]) // the defaults have a CA
	default:
		s.Reason = orderText(name, o)
	}
	return s
}

// orderText returns what an order waits for.
func orderText(name string, o *api.CertificateOrder) string {
	switch {
	case o.Challenge == api.ChallengeDNS && o.PublishedAt == nil:
		return fmt.Sprintf("creating the TXT record %s", Record(name, o).Name)
	case o.Challenge == api.ChallengeDNS && !o.Visible:
		return fmt.Sprintf("waiting until all servers of the zone have its TXT record %s", Record(name, o).Name)
	case o.ValidationError != "":
		return fmt.Sprintf("%s keeps trying to validate the name: %s", CA(o.Issuer), o.ValidationError)
	case o.Token == "": // the CA wants no proof, as an earlier one still counts
		return CA(o.Issuer) + " issues it"
	default:
		return fmt.Sprintf("%s verifies that this cluster serves the name", CA(o.Issuer))
	}
}

// lastFailure returns the newest failure on the way to a certificate, or nil.
func lastFailure(v state.View, c *api.Certificate, issuerIDs []string) (last *api.CertificateFailure) {
	for _, id := range issuerIDs {
		for _, f := range delayingFailures(v, c, id) {
			if last == nil || f.At.AsTime().After(last.At.AsTime()) {
				last = f
			}
		}
	}
	return last
}

// nextAttempt returns when the first of the issuers may be asked again, or now if one may be asked already.
func nextAttempt(v state.View, c *api.Certificate, issuerIDs []string, now time.Time) (earliest time.Time) {
	for _, id := range issuerIDs {
		pausedUntil := now
		for _, f := range delayingFailures(v, c, id) {
			pausedUntil = span.Later(pausedUntil, f.RetryAt.AsTime()) // unset after `orch route retry`
		}
		earliest = span.Earlier(earliest, pausedUntil)
	}
	return earliest
}

// CA returns the name of an issuer for people: the host of its directory.
func CA(issuer string) string {
	if issuer == api.TLSInternal {
		return "the cluster's own CA"
	}
	if u, err := url.Parse(issuer); err == nil && u.Host != "" {
		return u.Host
	}
	return issuer
}
