package certs

import (
	"crypto/x509"
	"maps"
	"net/url"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// CAs may suggest a time window for the renewal of each certificate (RFC 9773). One in the past says that it is to be
// renewed now, as the CA is about to revoke it.

// Window is a CA's suggestion for the renewal of a certificate.
type Window struct {
	From, Until time.Time
	Explanation string // URL; may be empty
}

const (
	// A CA is asked again after the pause that it asks for, within these bounds.
	leastPause = 6 * time.Hour
	mostPause  = 24 * time.Hour
	// longestURL limits what is stored of a CA's response.
	longestURL = 1000
)

// Asks has the times before which a CA isn't asked for its suggestion, by host name. Only the leader knows them.
type Asks map[string]time.Time

// Next returns the host name whose CA is asked next, and when. It returns "" if there is none. A name that is new to
// the leader gets its turn within leastPause, at a time of the day that is the same for each leader. So many names are
// spread, and none is left out if the leader changes often.
func (a Asks) Next(v state.View, now time.Time) (name string, at time.Time) {
	if v.IsRehearsal() {
		return "", time.Time{}
	}
	all, directories := Names(v), issuers(state.Defaults(v.RouteSettings()), api.TLSAcme)
	maps.DeleteFunc(a, func(name string, _ time.Time) bool { return all[name] == "" })
	for _, n := range slices.Sorted(maps.Keys(all)) {
		c := v.Certificate(n)
		if len(c.GetChain()) == 0 || !slices.Contains(directories, c.Issuer) || !c.RenewsAt.AsTime().After(now) {
			continue
		}
		if a[n].IsZero() {
			a[n] = now.Truncate(leastPause).Add(part(n, leastPause))
			if a[n].Before(now) {
				a[n] = a[n].Add(leastPause)
			}
		}
		if name == "" || a[n].Before(at) {
			name, at = n, a[n]
		}
	}
	return name, at
}

// Asked notes that a CA was asked, and after which pause it wants to be asked again; 0: it didn't say.
func (a Asks) Asked(name string, pause time.Duration, now time.Time) {
	a[name] = now.Add(min(max(pause, leastPause), mostPause))
}

// Suggested returns the row of a name after its CA has suggested a window for the renewal of its certificate. It
// returns nil if nothing changes, also because the window has nothing to do with the certificate's life.
func Suggested(c *api.Certificate, w Window) *api.Certificate {
	leaf, err := x509.ParseCertificate(slices.Concat(c.Chain[:min(1, len(c.Chain))]...))
	if err != nil || !w.From.Before(w.Until) || w.From.Before(leaf.NotBefore.Add(-24*time.Hour)) ||
		w.Until.After(leaf.NotAfter) {
		return nil
	}
	at := w.From.Add(part(c.Name, w.Until.Sub(w.From)))
	life := leaf.NotAfter.Sub(leaf.NotBefore)
	if latest := leaf.NotAfter.Add(-life / 6); at.After(latest) {
		at = latest // time enough for retries
	}
	if at = at.Truncate(time.Second); at.Equal(c.RenewsAt.AsTime()) {
		return nil
	}
	c = proto.CloneOf(c)
	c.RenewsAt, c.Explanation = timestamppb.New(at), ""
	c.RenewsEarly = w.Until.Before(renewal(c.Name, leaf.NotBefore, leaf.NotAfter))
	if u, err := url.Parse(w.Explanation); err == nil && len(w.Explanation) <= longestURL &&
		(u.Scheme == "https" || u.Scheme == "http") {
		c.Explanation = w.Explanation
	}
	return c
}
