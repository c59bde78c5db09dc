package certs

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/url"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// NameFor returns the name of the certificate that a host name uses: its wildcard's, or else its own.
func NameFor(v state.View, host string) string {
	_, covered := names(v)
	return cmp.Or(covered[host], host)
}

// Statuses returns the states of the certificates of all host names.
func Statuses(v state.View, now time.Time) map[string]*api.CertificateStatus {
	all := map[string]*api.CertificateStatus{}
	own, covered := names(v)
	for name, source := range own {
		all[name] = status(v, name, source, now)
	}
	for name, wildcard := range covered {
		all[name] = all[wildcard]
	}
	return all
}

func status(v state.View, name, source string, now time.Time) *api.CertificateStatus {
	c, from := v.Certificate(name), issuers(state.Defaults(v.RouteSettings()), source)
	s := &api.CertificateStatus{
		State: api.CertificatePending, ExpiresAt: c.GetExpiresAt(), RenewsAt: c.GetRenewsAt(), Issuer: c.GetIssuer(),
		RenewsEarly: c.GetRenewsEarly(), Explanation: c.GetExplanation(),
	}
	if len(c.GetChain()) > 0 {
		sum := sha256.Sum256(c.Chain[0])
		s.Digest = sum[:]
	}
	due := len(c.GetChain()) == 0 || !c.RenewsAt.AsTime().After(now)
	last, next := trouble(v, c, from)
	switch o := c.GetOrder(); {
	case due && source == api.TLSAcme && len(Challenges(v.RouteSettings(), name, c)) == 0:
		s.Reason = `CAs verify a "*" by DNS, which the cluster can't change yet: ` +
			"`orch route settings` with --dns-server or --dns-exec"
	case last != nil && (o == nil || last.At.AsTime().After(o.CreatedAt.AsTime())):
		s.State, s.Reason = api.CertificateFailing, fmt.Sprintf("%s: %s", CA(last.Issuer), last.Reason)
		if next.AsTime().After(now) {
			s.RetryAt = next
		}
	case len(c.GetChain()) > 0 && c.ExpiresAt.AsTime().After(now):
		s.State = api.CertificateValid
	case source == api.TLSAcme && v.IsRehearsal():
		s.Reason = "this cluster is a rehearsal, which orders no certificates"
	case o == nil:
		s.Reason = "to be issued by " + CA(from[0])
	case o.Challenge == api.ChallengeDNS && o.PublishedAt == nil:
		s.Reason = fmt.Sprintf("creating the TXT record %s", Record(name, o).Name)
	case o.Challenge == api.ChallengeDNS && !o.Visible:
		s.Reason = fmt.Sprintf("waiting until all servers of the zone have its TXT record %s", Record(name, o).Name)
	case o.ValidationError != "":
		s.Reason = fmt.Sprintf("%s keeps trying to validate the name: %s", CA(o.Issuer), o.ValidationError)
	case o.Token == "":
		s.Reason = CA(o.Issuer) + " issues it"
	default:
		s.Reason = fmt.Sprintf("%s verifies that this cluster serves the name", CA(o.Issuer))
	}
	return s
}

// trouble returns the last failure on the way to a certificate, and the time of the next attempt; unset: now.
func trouble(v state.View, c *api.Certificate, from []string) (
	last *api.CertificateFailure, next *timestamppb.Timestamp,
) {
	untried := false
	for _, id := range from {
		i, f := v.Issuer(id), failure(c, id)
		if i.GetAccount() == "" && i.GetFailure() != nil {
			f = i.Failure
		}
		if untried = untried || f == nil; f == nil {
			continue
		}
		if last == nil || f.At.AsTime().After(last.At.AsTime()) {
			last = f
		}
		if next == nil || f.RetryAt.AsTime().Before(next.AsTime()) {
			next = f.RetryAt
		}
	}
	if untried {
		next = nil
	}
	return last, next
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
