package state

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// KeepsAudit is the command set since which a command may have an audit entry.
const KeepsAudit = 8

// maxAuditEntries is how many audit entries are kept.
const maxAuditEntries = 10000

func auditID(number uint64) string { return fmt.Sprintf("%020d", number) }

// Audit returns what operators did, oldest first. It returns up to limit entries, or all if limit isn't positive. They
// start at the number from; if that is 0, they are the newest ones.
func (v View) Audit(from uint64, limit int) (all []*api.AuditEntry) {
	newest := v.lastAudited()
	oldest := uint64(1)
	if newest > maxAuditEntries {
		oldest = newest - maxAuditEntries + 1
	}
	if from == 0 && limit > 0 && newest > uint64(limit) {
		from = newest - uint64(limit) + 1
	}
	for number := max(from, oldest); number <= newest; number++ {
		if limit > 0 && len(all) == limit {
			break
		}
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
	e.Number = w.lastAudited() + 1
	e.Time = w.now
	w.put(auditTable, e)
	if e.Number > maxAuditEntries {
		if old := get[*api.AuditEntry](w.View, auditTable, auditID(e.Number-maxAuditEntries)); old != nil {
			w.delete(auditTable, old)
		}
	}
}
