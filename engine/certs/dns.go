package certs

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// With dns-01, a TXT record proves that a name is the cluster's. The steps of its order are Publish and Await before
// Accept, and Withdraw once no order needs the record. The record is committed before it is created, so that the next
// leader removes it in any case.

const (
	// propagationTimeout is how long the servers of a zone may take until all have a new record. Then the CA is asked
	// to look for it nevertheless, and says what is wrong.
	propagationTimeout = 5 * time.Minute
	// unreachableZoneTimeout replaces it while no server of the zone can be asked from here.
	unreachableZoneTimeout = 30 * time.Second
	// maxWithdrawals is how often the removal of a record is tried: for about 12 h.
	maxWithdrawals = 8
)

// IsWildcard reports whether a host name is one such as "*.example.com", which CAs only verify by DNS.
func IsWildcard(name string) bool { return strings.HasPrefix(name, "*.") }

// Challenges returns the types of challenges that the cluster can answer for the next order of a name, the preferred
// one first. c may be nil. It returns none for a wildcard if the cluster can't change DNS.
func Challenges(s *api.RouteSettings, name string, c *api.Certificate) []string {
	all := []string{api.ChallengeHTTP, api.ChallengeALPN}
	switch {
	case s.GetDns() == nil && IsWildcard(name):
		return nil
	case IsWildcard(name):
		return []string{api.ChallengeDNS}
	case s.GetDns() != nil:
		all = append([]string{api.ChallengeDNS}, all...)
	}
	// The list is rotated, so that it starts with the type that challengeAfter has chosen, if any.
	i := max(slices.Index(all, c.GetChallenge()), 0)
	return slices.Concat(all[i:], all[:i])
}

// challengeAfter returns what a name's next order uses after the CA couldn't verify the last one: perhaps only one port
// is reachable from outside, or the name is in a zone that the cluster can't change.
func challengeAfter(c *api.Certificate) string {
	// The order has no type if it needed no proof, and it is gone if the name has become unused during the step.
	failed := cmp.Or(c.GetOrder().GetChallenge(), c.Challenge, api.ChallengeHTTP)
	switch failed {
	case api.ChallengeDNS:
		return api.ChallengeHTTP
	case api.ChallengeHTTP:
		return api.ChallengeALPN
	default:
		return "" // all have had their turn, so Challenges starts with its first type again
	}
}

// Record returns the TXT record that answers the challenge of an order for a name (RFC 8555, section 8.4), or nil if
// nodes answer it.
func Record(name string, o *api.CertificateOrder) *api.DnsRecord {
	if o.GetChallenge() != api.ChallengeDNS {
		return nil
	}
	sum := sha256.Sum256([]byte(o.Authorization))
	return &api.DnsRecord{
		Name:  "_acme-challenge." + strings.TrimPrefix(name, "*.") + ".",
		Value: base64.RawURLEncoding.EncodeToString(sum[:]),
	}
}

// UnneededRecords returns the records of a name that its order doesn't need.
func UnneededRecords(c *api.Certificate) []*api.DnsRecord {
	needed := Record(c.GetName(), c.GetOrder()).GetValue()
	return slices.DeleteFunc(slices.Clone(c.GetRecords()), func(r *api.DnsRecord) bool { return r.Value == needed })
}

// mayWithdrawElseWake reports whether a name has an unneeded TXT record whose removal isn't waiting for a retry.
func (p *planner) mayWithdrawElseWake(c *api.Certificate) bool {
	return slices.ContainsFunc(UnneededRecords(c), func(r *api.DnsRecord) bool { return p.mayRetryElseWake(r.Failure) })
}

// Published returns the row of a name after the record of its order was created.
func Published(c *api.Certificate, now time.Time) *api.Certificate {
	c = proto.CloneOf(c)
	if c.Order != nil { // the name may have become unused during the step, which drops its order
		c.Order.PublishedAt = timestamppb.New(now)
	}
	for _, r := range c.Records {
		if r.Value == Record(c.Name, c.Order).GetValue() {
			// Let's Encrypt reuses pending orders, so this may be a record whose removal has failed before. That
			// failure must not delay its next removal.
			r.Failure = nil
		}
	}
	return c
}

// Propagation is how far a new TXT record has spread among the servers of its zone.
type Propagation int

const (
	Propagating     Propagation = iota // some server doesn't have it yet
	Propagated                         // all servers that answer have it
	ZoneUnreachable                    // no server answers
)

// AwaitsRecord reports whether the leader should look for an order's record again before it asks the CA to validate.
func AwaitsRecord(o *api.CertificateOrder, p Propagation, now time.Time) bool {
	waited := now.Sub(o.GetPublishedAt().AsTime())
	switch p {
	case Propagating:
		return waited < propagationTimeout
	case ZoneUnreachable:
		return waited < unreachableZoneTimeout
	}
	return false
}

// Awaited returns the row of a name after the wait for its record has ended, even if by a timeout.
func Awaited(c *api.Certificate) *api.Certificate {
	c = proto.CloneOf(c)
	if c.Order != nil {
		c.Order.Visible = true
	}
	return c
}

// Withdrawn returns the row of a name after one of its records was removed, or why it couldn't be. abandoned reports
// that it isn't tried again.
func Withdrawn(c *api.Certificate, r *api.DnsRecord, failure error, now time.Time) (
	next *api.Certificate, abandoned bool,
) {
	c = proto.CloneOf(c)
	i := recordIndex(c, r)
	if i < 0 {
		return c, false
	}
	if failure != nil {
		f := nextFailure(c.Records[i].Failure, "", &Problem{Reason: failure.Error()}, now)
		if f.Count < maxWithdrawals {
			c.Records[i].Failure = f
			return c, false
		}
	}
	c.Records = slices.Delete(c.Records, i, i+1)
	return c, failure != nil // a failure here was the last attempt
}

// recordIndex returns the position of a record among a name's records, or -1.
func recordIndex(c *api.Certificate, r *api.DnsRecord) int {
	return slices.IndexFunc(c.Records, func(known *api.DnsRecord) bool { return known.Value == r.Value })
}
