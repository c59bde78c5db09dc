package place

import "orch/engine/api"

// reservation says that a replica has chosen a row in this pass, although the row doesn't list it yet. A surge and the
// regular slots (surge is empty) never keep a row from each other, because a rollout may end with either of them.
type reservation struct{ rowKey, service, surge string }

func (s *search) reservationOf(row *api.Volume) reservation {
	return reservation{rowKey: row.Key(), service: s.task.svc.Id, surge: s.task.surge}
}

func (s *search) reserve(row *api.Volume) { s.reserved[s.reservationOf(row)] = true }

func (s *search) isReserved(row *api.Volume) bool { return s.reserved[s.reservationOf(row)] }

// reserveCopiesOn keeps the other replicas in this pass from picking the same copies, and leaving the rest unused. With
// askOperator, there was nothing to pick: the copy is the slot's own, or the one that all replicas have to join.
func (s *search) reserveCopiesOn(node string) {
	for _, c := range s.candidates {
		if row := rowOn(c.binding, node); row != nil && c.ifSeveral != askOperator {
			s.reserve(row)
		}
	}
}
