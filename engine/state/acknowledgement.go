package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// KeepsAcknowledgements is the command set since which problems can be acknowledged.
const KeepsAcknowledgements = 14

// Acknowledgements returns the acknowledgements of problems, sorted by id. Some may no longer hold.
func (v View) Acknowledgements() []*api.Acknowledgement {
	return list[*api.Acknowledgement](v, acknowledgementTable, "")
}

func (w *writer) changeAcknowledgements(c *api.ChangeAcknowledgements) error {
	for _, a := range c.GetDelete() {
		// An operator may renew an acknowledgement just as the leader finds that it has expired. The new one must stay.
		stored := get[*api.Acknowledgement](w.View, acknowledgementTable, a.GetId())
		if stored != nil && proto.Equal(stored, a) {
			w.delete(acknowledgementTable, stored)
		}
	}
	for _, a := range c.GetPut() {
		if a.GetId() == "" {
			return refuse(Invalid, "an acknowledgement needs an id")
		}
		w.put(acknowledgementTable, a)
	}
	return nil
}

// deleteAcknowledgementsOf deletes those of a stack that is gone. A new stack of that name counts its releases from 1
// again, so its problems could pass for the old ones.
func (w *writer) deleteAcknowledgementsOf(stack string) {
	for _, a := range w.Acknowledgements() {
		if a.Stack == stack {
			w.delete(acknowledgementTable, a)
		}
	}
}
