package ca

import (
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// Certificates expire so that hosts which have left the cluster lose their access. Dates must never keep the cluster's
// own engines apart: only their leader can renew a certificate.

// undated returns a copy of a certificate that x509 accepts at any time. The signature stays valid, because it is
// checked against the raw bytes. So x509 only verifies the chain, and checkDates judges the dates.
func undated(c *x509.Certificate) *x509.Certificate {
	always := *c
	always.NotBefore, always.NotAfter = time.Time{}, time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
	return &always
}

func roleOf(c *x509.Certificate) Role {
	if len(c.Subject.Organization) != 1 {
		return ""
	}
	return Role(c.Subject.Organization[0])
}

// SetLeaderTime makes the wallet judge certificates by the leader's clock, which dates them, for the next minute. So a
// follower with a wrong clock locks nobody out.
func (w *Wallet) SetLeaderTime(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leaderTime, w.leaderTimeAt = now, time.Now()
}

// now returns the time by which certificates are judged: the leader's for a minute after SetLeaderTime, and otherwise
// this host's. w.mu is held.
func (w *Wallet) now() time.Time {
	if since := time.Since(w.leaderTimeAt); since < time.Minute {
		return w.leaderTime.Add(since)
	}
	return time.Now()
}

// relayTime returns the time by which certificates are judged on connections between nodes. If the wallet's own
// certificate has expired, either its clock is ahead or nobody can renew. Tasks must stay reachable in both cases, so
// it then returns the time of its last renewal. w.mu is held.
func (w *Wallet) relayTime() time.Time {
	if now := w.now(); w.leaf == nil || !now.After(w.leaf.NotAfter) {
		return now
	}
	return w.leaf.NotBefore.Add(Backdated)
}

// checkDates returns an error if a peer's certificate isn't valid at a time. A node's certificate is accepted before
// its start, which only shows that one of two clocks is wrong. w.mu is held.
func (w *Wallet) checkDates(peer *x509.Certificate, now time.Time) error {
	const layout = time.DateTime + " MST"
	role := roleOf(peer)
	switch {
	case role == Operator && now.Before(peer.NotBefore):
		return fmt.Errorf("its certificate is not valid before %s", peer.NotBefore.Format(layout))
	case !now.After(peer.NotAfter):
		return nil
	case role == Engine && w.isStillEngine(peer):
		return nil // expired engines have to elect a leader before they can renew
	}
	return fmt.Errorf("its certificate expired at %s, and this machine's clock shows %s: correct the clock that is "+
		"wrong, or start the cluster's other engines", peer.NotAfter.Format(layout), now.UTC().Format(layout))
}

// isStillEngine reports whether the holder of an engine's certificate is an engine, as far as this wallet can know.
func (w *Wallet) isStillEngine(peer *x509.Certificate) bool {
	if slices.Contains(w.creds.Engines, peer.Subject.CommonName) {
		return true
	}
	// The peer isn't in the stored list. If this engine's own certificate is no newer than the peer's, it may have been
	// down while the peer joined. If it is newer, this engine was renewed later, so its list is trusted.
	isEngine := w.leaf != nil && roleOf(w.leaf) == Engine
	return isEngine && !peer.NotAfter.Before(w.leaf.NotAfter)
}

// IsDue reports whether a certificate should be renewed: a share of its lifetime (0 to 1) has passed, or a clock that
// was ahead has dated it in the future.
func IsDue(c *x509.Certificate, share float64, now time.Time) bool {
	issued := c.NotBefore.Add(Backdated)
	return now.Before(c.NotBefore) || float64(now.Sub(issued)) >= share*float64(c.NotAfter.Sub(issued))
}
