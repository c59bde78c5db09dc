package state

import (
	"strings"

	"orch/engine/api"
)

// interner lets rows that were decoded share the memory of equal strings. Those are also compared without being read.
type interner map[string]string

func (in interner) intern(all ...*string) {
	for _, s := range all {
		if known, ok := in[*s]; ok {
			*s = known
		} else {
			in[*s] = *s
		}
	}
}

// row replaces the strings of a slot or task with equal ones that are shared: with other rows, or as a part of the
// row's own id. It writes to the row, so no other goroutine may have it yet.
func (in interner) row(row any) {
	switch r := row.(type) {
	case *api.Slot:
		in.intern(&r.ServiceId, &r.Version, &r.RolloutId)
		if strings.HasSuffix(r.Id, r.Key) {
			r.Key = r.Id[len(r.Id)-len(r.Key):]
		}
	case *api.Task:
		in.intern(&r.ServiceId, &r.Version, &r.RolloutId, &r.NodeId)
		if strings.HasPrefix(r.Id, r.SlotId) {
			r.SlotId = r.Id[:len(r.SlotId)]
		}
	}
}
