package state

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// KeepsAudit is the command set since which a command may have an audit entry.
const KeepsAudit = 8

// mostAudited is how many audit entries are kept.
const mostAudited = 10000

func auditID(number uint64) string { return fmt.Sprintf("%020d", number) }

// Audit returns what operators did, oldest first: at most so many entries from a number on, or the newest ones if that
// is 0.
func (v View) Audit(from uint64, most int) (all []*api.AuditEntry) {
	last := v.lastAudited()
	if from == 0 {
		from = 1
		if most > 0 && last > uint64(most) {
			from = last - uint64(most) + 1
		}
	}
	for number := max(from, last-min(last, mostAudited)+1); number <= last && (most <= 0 || len(all) < most); number++ {
		if e := get[*api.AuditEntry](v, auditTable, auditID(number)); e != nil {
			all = append(all, e)
		}
	}
	return all
}

// lastAudited returns the number of the newest audit entry, or 0.
func (v View) lastAudited() uint64 {
	e, _ := v.db.Last(auditTable).(*api.AuditEntry)
	return e.GetNumber()
}

// audit adds an entry, and removes the oldest one if there are too many.
func (w *writer) audit(e *api.AuditEntry) {
	if e == nil || w.set < KeepsAudit {
		return
	}
	e = proto.CloneOf(e)
	e.Number, e.Time = w.lastAudited()+1, w.now
	w.put(auditTable, e)
	if e.Number > mostAudited {
		if old := get[*api.AuditEntry](w.View, auditTable, auditID(e.Number-mostAudited)); old != nil {
			w.delete(auditTable, old)
		}
	}
}
