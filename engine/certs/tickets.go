package certs

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// TLS clients resume their sessions by tickets, which all nodes can decrypt: they have the same keys. The next key is
// known to all before one of them uses it.

const (
	// ticketsSince is the command set that has keys of session tickets.
	ticketsSince = 6
	// ticketRotation is how long a key encrypts new tickets. For as long again it decrypts them, so that a ticket can
	// be used for 12 to 24 h.
	ticketRotation = 12 * time.Hour
	// NewTicketKeys is the number of random keys that a rotation takes at most.
	NewTicketKeys = 2
)

// planTickets plans to create, rotate or remove the keys of session tickets.
func (p *planner) planTickets() {
	if hasEngineBefore(p.view, ticketsSince) {
		return
	}
	if isRotationDue(p.view, p.now) {
		p.addStep(Step{Kind: Rotate})
	} else if k := p.view.TicketKeys(); k != nil {
		p.wake(nextRotation(k))
	}
}

// isRotationDue reports whether there is to be another set of keys of session tickets now, or none any more.
func isRotationDue(v state.View, now time.Time) bool {
	k := v.TicketKeys()
	if !hasHTTPSRoute(v) {
		return k != nil // keys that no route needs are removed
	}
	return k == nil || !nextRotation(k).After(now) || state.IsMisdated(k.RotatedAt.AsTime(), now)
}

// nextRotation returns when keys of session tickets are replaced.
func nextRotation(k *api.TicketKeys) time.Time { return k.GetRotatedAt().AsTime().Add(ticketRotation) }

// hasHTTPSRoute reports whether there is a route that serves HTTPS.
func hasHTTPSRoute(v state.View) bool {
	return slices.ContainsFunc(v.RoutedServices(), func(svc *api.Service) bool {
		return !svc.Removed && slices.ContainsFunc(svc.Spec.GetRoutes(), func(r *api.RouteSpec) bool {
			return r.Tls != api.TLSOff
		})
	})
}

// Rotated returns the keys of session tickets after a rotation, or a row without keys if no route needs any. fresh has
// NewTicketKeys random keys, sealed. It returns nil if there is nothing to do any more.
func Rotated(v state.View, fresh [][]byte, now time.Time) *api.TicketKeys {
	if !isRotationDue(v, now) {
		return nil
	}
	old := v.TicketKeys()
	// With the old epoch, Apply refuses the row if the keys have changed meanwhile.
	rotated := &api.TicketKeys{RotatedAt: timestamppb.New(now), Epoch: old.GetEpoch()}
	if !hasHTTPSRoute(v) {
		return rotated
	}
	if len(old.GetKeys()) < NewTicketKeys { // there are none yet, so both the current and the next key are new
		rotated.Keys = fresh
		return rotated
	}
	// The keys are in this order: the one that encrypts, the next one, and the previous one, which still decrypts.
	// So [B, C, A] becomes [C, D, B], and a node that still has the old keys can decrypt the tickets of C.
	inUse, upcoming := old.Keys[0], old.Keys[1]
	due := nextRotation(old)
	if now.Sub(due).Abs() >= ticketRotation {
		// There was no leader, or the clock was wrong. The key in use may have tickets of any age, so it is dropped.
		rotated.Keys = [][]byte{upcoming, fresh[0]}
		return rotated
	}
	rotated.Keys = [][]byte{upcoming, fresh[0], inUse}
	// A late rotation is dated back, so that the next one still deletes the previous key in time.
	rotated.RotatedAt = timestamppb.New(due)
	return rotated
}
