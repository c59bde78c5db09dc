package certs

import (
	"crypto/x509"
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// The functions of this file return what a row becomes after a step. They copy the current row, and never change it.

// Problem is why a step failed.
type Problem struct {
	Reason          string        // in the CA's words
	RetryAfter      time.Duration // that the CA asks for; 0: nothing
	EndsOrder       bool          // the order can't be completed any more
	ChallengeFailed bool          // the CA couldn't verify that the name is the cluster's
	NoAccount       bool          // the CA doesn't know the cluster's account
}

// Error implements error.
func (p *Problem) Error() string { return p.Reason }

const (
	firstRetry = time.Minute
	lastRetry  = 6 * time.Hour
)

// backoff returns the pause after the n-th consecutive failure, from 1: a minute, then three times as long each, up to
// 6 h. That is 5 attempts in the first hour, as many as Let's Encrypt allows for a name.
func backoff(n uint32) time.Duration {
	d := firstRetry
	for ; n > 1 && d < lastRetry; n-- {
		d *= 3
	}
	return min(d, lastRetry)
}

// nextFailure returns the failure that follows an earlier one, which may be nil.
func nextFailure(before *api.CertificateFailure, issuer string, p *Problem, now time.Time) *api.CertificateFailure {
	n := before.GetCount() + 1
	return &api.CertificateFailure{
		Issuer: issuer, Count: n, Reason: p.Reason, At: timestamppb.New(now),
		RetryAt: timestamppb.New(now.Add(max(backoff(n), p.RetryAfter))),
	}
}

// Failed returns the row of a name after a failed step with an issuer.
func Failed(c *api.Certificate, issuer string, p *Problem, now time.Time) *api.Certificate {
	c = proto.CloneOf(c)
	f := nextFailure(failureWith(c, issuer), issuer, p, now)
	c.Failures = slices.DeleteFunc(c.Failures, func(old *api.CertificateFailure) bool { return old.Issuer == issuer })
	c.Failures = append(c.Failures, f)
	if p.ChallengeFailed { // this reads the order, so it comes before that is dropped
		c.Challenge = challengeAfter(c) // the next order tries another type of challenge
	}
	if p.EndsOrder {
		c.Order = nil
	}
	return c
}

// Unregistered returns the row of an issuer after a failed registration, or when the CA doesn't know the account.
func Unregistered(i *api.Issuer, p *Problem, now time.Time) *api.Issuer {
	i = proto.CloneOf(i)
	if p.NoAccount {
		i.Account = ""
	}
	i.Failure = nextFailure(i.Failure, i.Id, p, now)
	return i
}

// Registered returns the row of an issuer where the cluster has an account.
func Registered(i *api.Issuer, account, email string) *api.Issuer {
	i = proto.CloneOf(i)
	i.Account = account
	i.Email = email
	i.Failure = nil
	return i
}

// Ordered returns the row of a name with a new order.
func Ordered(c *api.Certificate, o *api.CertificateOrder, now time.Time) *api.Certificate {
	c, o = proto.CloneOf(c), proto.CloneOf(o)
	o.CreatedAt = timestamppb.New(now)
	c.Order = o
	// A TXT record is committed before it is created, so that any leader can remove it.
	if r := Record(c.Name, o); r != nil && recordIndex(c, r) < 0 {
		c.Records = append(c.Records, r)
	}
	return c
}

// Issued returns the row of a name with its new certificate. chain is DER, key is sealed. The error is a *Problem.
func Issued(c *api.Certificate, issuer string, chain [][]byte, key []byte) (*api.Certificate, error) {
	leaf, err := parseLeaf(chain)
	if err != nil {
		return nil, &Problem{Reason: fmt.Sprintf("the certificate that it issued is invalid: %v", err), EndsOrder: true}
	}
	if !slices.Contains(leaf.DNSNames, c.Name) {
		reason := fmt.Sprintf("the certificate that it issued is for %q", leaf.DNSNames)
		return nil, &Problem{Reason: reason, EndsOrder: true}
	}
	// The order and the failures end here. The type of challenge stays for the renewal, the TXT records have yet to be
	// removed, and the epoch guards the commit.
	return &api.Certificate{
		Name: c.Name, Chain: chain, Key: key, Issuer: issuer, Challenge: c.Challenge, Epoch: c.Epoch,
		Records:   c.Records,
		ExpiresAt: timestamppb.New(leaf.NotAfter),
		RenewsAt:  timestamppb.New(defaultRenewal(c.Name, leaf.NotBefore, leaf.NotAfter)),
	}, nil
}

// StandIn returns the row of a name that goes on with the pair of its earlier cert(). key is the pair's key, sealed. No
// route has that issuer, so the certificate is replaced as soon as a CA has issued one.
func StandIn(name string, pair *Pair, key []byte, now time.Time) *api.Certificate {
	return &api.Certificate{
		Name: name, Chain: pair.Chain, Key: key, Issuer: api.TLSSecret,
		ExpiresAt: timestamppb.New(pair.Leaf.NotAfter), RenewsAt: timestamppb.New(now),
	}
}

// parseLeaf parses the first certificate of a chain. An empty chain fails like an empty certificate.
func parseLeaf(chain [][]byte) (*x509.Certificate, error) {
	var der []byte
	if len(chain) > 0 {
		der = chain[0]
	}
	return x509.ParseCertificate(der)
}

// defaultRenewal returns when a certificate is renewed: after two thirds of its life, up to a twentieth of it earlier,
// so that names which got their certificates together don't stay together.
func defaultRenewal(name string, from, until time.Time) time.Time {
	life := until.Sub(from)
	return from.Add(life*2/3 - jitter(name, life/20)).Truncate(time.Second)
}

// jitter returns a part of a duration that depends on a host name, and so spreads what happens for many.
func jitter(name string, of time.Duration) time.Duration {
	h := fnv.New32a()
	h.Write([]byte(name))
	return of / 1000 * time.Duration(h.Sum32()%1000)
}

// Retry returns the changes after which the next attempt for a name isn't delayed by earlier failures any more.
func Retry(v state.View, name string) (all []*api.Certify) {
	if c := proto.CloneOf(v.Certificate(name)); len(c.GetFailures()) > 0 {
		for _, f := range c.Failures {
			f.RetryAt = nil // the count stays, so the backoff goes on if the attempt fails again
		}
		all = append(all, &api.Certify{Certificate: c})
	}
	for _, id := range issuers(state.WithRouteDefaults(v.RouteSettings()), Names(v)[name]) {
		if i := proto.CloneOf(v.Issuer(id)); i.GetFailure() != nil {
			i.Failure.RetryAt = nil
			all = append(all, &api.Certify{Issuer: i})
		}
	}
	return all
}
