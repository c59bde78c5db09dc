package place

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// How the tasks of a group come to one node. For example, web shares uploads with worker, and worker shares a queue
// with mailer. If only the queue exists yet, on node a, web has to start on a too, although none of its own volumes is
// there.
//
// A firm row has data, or is about to, and ties the task to its node. A loose row has none, and is only a preference.

// followGroup sends a task that has no data yet to the node of its group's data, if there is any. groups is where
// h.Group is from.
func (l *Ledger) followGroup(h *Home, groups *Groups) {
	rows := l.rowsOfGroup(h, groups)
	if len(rows) == 0 {
		return
	}
	// Data matters more than constraints: the task rather waits for a firm row than starts beside a loose one.
	isFirm := func(row *api.Volume) bool { return !l.isLoose(h, row, true) } // true: all its slots share it
	rows = prefer(rows, isFirm)
	// suits accepts a removed node, but the task could never start there.
	rows = prefer(rows, func(row *api.Volume) bool { return l.view.Node(row.NodeId) != nil && l.suits(h, row) })
	h.Row = rows[0]
	h.Node = h.Row.NodeId
	h.Loose = !isFirm(h.Row)
}

// rowsOfGroup returns the rows that are in use or may have data, of all volumes that a task's group mounts.
func (l *Ledger) rowsOfGroup(h *Home, groups *Groups) (rows []*api.Volume) {
	seen := map[string]bool{}
	for _, member := range h.Group.Members {
		for _, d := range groups.Data(member) {
			if seen[d.Name] {
				continue
			}
			seen[d.Name] = true
			s := l.survey(groups, h.svc.Stack, d)
			rows = append(rows, s.used...)
			rows = append(rows, filter(s.unused, l.mayHaveData)...)
		}
	}
	return rows
}

// reserveNewShared notes that the shared volumes which a task still lacks will be created on the node of its other
// data. It returns a wait if an earlier task of this pass has chosen another node, as each would create a copy.
func (l *Ledger) reserveNewShared(h *Home) *api.Phrase {
	for _, n := range h.needs {
		// Skip the volumes that may have several copies, that exist already, or whose names depend on the node.
		if !n.shared || len(n.firm) > 0 || api.PerTask(n.Name) {
			continue
		}
		id := api.VolumeID(h.svc.Stack, n.Name)
		earlier := l.createNextTo[id]
		if earlier == nil {
			l.createNextTo[id] = h.Row
		} else if earlier.NodeId != h.Node {
			return phrase.VolumesApart(earlier.Id, l.NodeName(earlier), h.Row.Id, l.NodeName(h.Row))
		}
	}
	return nil
}
