package place

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// How the tasks of a group come to one node. For example, web shares uploads with worker, and worker shares a queue
// with mailer. If only the queue exists yet, on node a, web has to start on a too, although none of its own volumes is
// there.

// rowOfGroup returns the row that a task without data follows to the node of its group, or nil.
func (s *search) rowOfGroup() *api.Volume {
	if s.group == nil {
		return nil
	}
	rows := s.allRowsOfGroup()
	if len(rows) == 0 {
		return nil
	}
	// Data matters more than constraints: the task would rather wait for the data than start beside an empty row.
	rows = prefer(rows, func(row *api.Volume) bool { return s.isBinding(row, allListedSlots) })
	// meetsConstraints accepts a removed node, but the task could never start there.
	rows = prefer(rows, func(row *api.Volume) bool { return s.view.Node(row.NodeId) != nil && s.meetsConstraints(row) })
	return rows[0]
}

// allRowsOfGroup returns the rows that are in use or may have data, of all volumes that the task's group mounts.
func (s *search) allRowsOfGroup() (rows []*api.Volume) {
	groups := s.groupsToFollow()
	seen := map[string]bool{}
	for _, member := range s.group.Members {
		for _, d := range groups.Data(member) {
			if seen[d.Name] {
				continue
			}
			seen[d.Name] = true
			survey := s.survey(groups, s.task.svc.Stack, d)
			rows = append(rows, survey.used...)
			rows = append(rows, filter(survey.unused, s.hasAtLeast(possibleData))...)
		}
	}
	return rows
}

// reserveNewVolumes notes that the task's new volumes with one copy will be created next to a row of its other data.
// It returns a wait if an earlier task of this pass has chosen another node, as each would create a copy.
func (s *search) reserveNewVolumes(nextTo *api.Volume) *api.Phrase {
	for _, c := range s.candidates {
		mayHaveSeveralCopies := !c.volume.oneCopy || api.PerTask(c.volume.Name)
		if mayHaveSeveralCopies || len(c.binding) > 0 {
			continue
		}
		id := api.VolumeID(s.task.svc.Stack, c.volume.Name)
		earlier := s.createNextTo[id]
		if earlier == nil {
			s.createNextTo[id] = nextTo
		} else if earlier.NodeId != nextTo.NodeId {
			return phrase.VolumesApart(earlier.Id, s.NodeName(earlier), nextTo.Id, s.NodeName(nextTo))
		}
	}
	return nil
}
