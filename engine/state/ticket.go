package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// TicketKeys returns the keys of TLS clients' session tickets, or nil if there are none.
func (v View) TicketKeys() *api.TicketKeys { return get[*api.TicketKeys](v, ticketTable, "tickets") }

// TicketKey is the name under which keys of session tickets are sealed.
const TicketKey = "tickets"

// putTicketKeys stores or removes the keys of session tickets by compare-and-set, so that two leaders can't both
// replace them.
func (w *writer) putTicketKeys(k *api.TicketKeys) error {
	old := w.TicketKeys()
	switch {
	case k == nil:
		return refuse(Invalid, "there are no keys of session tickets")
	case old.GetEpoch() != k.Epoch:
		return refuse(Stale, "the keys of session tickets have changed meanwhile")
	case len(k.Keys) > 0:
		k = proto.CloneOf(k)
		k.Epoch = w.index
		w.put(ticketTable, k)
	case old != nil: // a command without keys removes the row
		w.delete(ticketTable, old)
	}
	return nil
}
