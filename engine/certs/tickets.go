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

// tickets plans to create, rotate or remove the keys of session tickets.
func (p *planner) tickets() {
	if known := p.view.Cluster().GetVersion(); known > 0 && known < ticketsSince {
		return
	}
	if rotates(p.view, p.now) {
		p.step(Step{Kind: Rotate})
	} else if k := p.view.TicketKeys(); k != nil {
		p.wake(rotation(k))
	}
}

// rotates reports whether there is to be another set of keys of session tickets now, or none any more.
func rotates(v state.View, now time.Time) bool {
	k := v.TicketKeys()
	if !secured(v) {
		return k != nil
	}
	return k == nil || !rotation(k).After(now) || state.IsMisdated(k.RotatedAt.AsTime(), now)
}

// rotation returns when keys of session tickets are replaced.
func rotation(k *api.TicketKeys) time.Time { return k.GetRotatedAt().AsTime().Add(ticketRotation) }

// secured reports whether there is a route that serves HTTPS.
func secured(v state.View) bool {
	return slices.ContainsFunc(v.RoutedServices(), func(svc *api.Service) bool {
		return !svc.Removed && slices.ContainsFunc(svc.Spec.GetRoutes(), func(r *api.RouteSpec) bool {
			return r.Tls != api.TLSOff
		})
	})
}

// Rotated returns the keys of session tickets after a rotation, or a row without keys if no route needs any. fresh has
// NewTicketKeys random keys, sealed. It returns nil if there is nothing to do any more.
func Rotated(v state.View, fresh [][]byte, now time.Time) *api.TicketKeys {
	if !rotates(v, now) {
		return nil
	}
	old := v.TicketKeys()
	next, due := &api.TicketKeys{RotatedAt: timestamppb.New(now), Epoch: old.GetEpoch()}, rotation(old)
	switch {
	case !secured(v):
	case len(old.GetKeys()) < 2:
		next.Keys = fresh
	case now.Sub(due).Abs() >= ticketRotation: // no leader, or a wrong clock: the key in use has tickets of any age
		next.Keys = [][]byte{old.Keys[1], fresh[0]}
	default: // also after a late rotation, the next one deletes the previous key in time
		next.Keys, next.RotatedAt = [][]byte{old.Keys[1], fresh[0], old.Keys[0]}, timestamppb.New(due)
	}
	return next
}
