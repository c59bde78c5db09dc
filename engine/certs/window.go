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
	minWindowPoll = 6 * time.Hour
	maxWindowPoll = 24 * time.Hour
	// maxURLLength limits what is stored of a CA's response.
	maxURLLength = 1000
)

// PollSchedule says by host name when its CA is next asked for a window. Only the leader has one.
type PollSchedule map[string]time.Time

// Next returns the host name whose CA is asked next, and when. It returns "" if there is none. A name that is new to
// the leader gets its turn within minWindowPoll, at a time of the day that is the same for each leader. So many names
// are spread, and none is left out if the leader changes often.
// Next stores those first turns in the schedule, and forgets the names that no route has any more.
func (schedule PollSchedule) Next(v state.View, now time.Time) (name string, at time.Time) {
	if v.IsRehearsal() { // a cluster that was restored as a test contacts no CA
		return "", time.Time{}
	}
	all := Names(v)
	directories := issuers(state.WithRouteDefaults(v.RouteSettings()), api.TLSAcme)
	maps.DeleteFunc(schedule, func(name string, _ time.Time) bool { return all[name] == "" })
	for _, n := range slices.Sorted(maps.Keys(all)) {
		c := v.Certificate(n)
		if !isIssued(c) || !slices.Contains(directories, c.Issuer) {
			continue
		}
		if !c.RenewsAt.AsTime().After(now) {
			continue // it is being renewed already
		}
		if schedule[n].IsZero() {
			schedule[n] = firstTurn(n, now)
		}
		if name == "" || schedule[n].Before(at) {
			name, at = n, schedule[n]
		}
	}
	return name, at
}

// firstTurn returns the next of the fixed times of day that belong to a name.
func firstTurn(name string, now time.Time) time.Time {
	turn := now.Truncate(minWindowPoll).Add(jitter(name, minWindowPoll))
	if turn.Before(now) {
		return turn.Add(minWindowPoll)
	}
	return turn
}

// NotePoll notes that a CA was asked, and after which pause it wants to be asked again; 0: it didn't say.
func (schedule PollSchedule) NotePoll(name string, pause time.Duration, now time.Time) {
	schedule[name] = now.Add(min(max(pause, minWindowPoll), maxWindowPoll))
}

// Suggested returns the row of a name after its CA has suggested a window for the renewal of its certificate. It
// returns nil if nothing changes, also because the window has nothing to do with the certificate's life.
func Suggested(c *api.Certificate, w Window) *api.Certificate {
	leaf, err := parseLeaf(c.Chain)
	if err != nil || !w.fitsLifeOf(leaf) {
		return nil
	}
	at := w.From.Add(jitter(c.Name, w.Until.Sub(w.From)))
	life := leaf.NotAfter.Sub(leaf.NotBefore)
	if latest := leaf.NotAfter.Add(-life / 6); at.After(latest) {
		at = latest // time enough for retries
	}
	at = at.Truncate(time.Second)
	if at.Equal(c.RenewsAt.AsTime()) {
		return nil
	}
	c = proto.CloneOf(c)
	c.RenewsAt, c.Explanation = timestamppb.New(at), ""
	// Operators are told if the whole window is before the time that the cluster would have chosen by itself.
	c.RenewsEarly = w.Until.Before(defaultRenewal(c.Name, leaf.NotBefore, leaf.NotAfter))
	if isWebLink(w.Explanation) {
		c.Explanation = w.Explanation
	}
	return c
}

// fitsLifeOf reports whether a window isn't empty, and lies within the life of a certificate or up to a day before it.
func (w Window) fitsLifeOf(leaf *x509.Certificate) bool {
	// A CA asks for a renewal now with a window in the past, which may start before a new certificate's life does.
	earliest := leaf.NotBefore.Add(-24 * time.Hour)
	return w.From.Before(w.Until) && !w.From.Before(earliest) && !w.Until.After(leaf.NotAfter)
}

// isWebLink reports whether a CA's text is a URL that may be stored and shown as a link.
func isWebLink(text string) bool {
	u, err := url.Parse(text)
	if err != nil || len(text) > maxURLLength {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http"
}
