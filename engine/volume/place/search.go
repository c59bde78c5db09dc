package place

import (
	"cmp"

	"orch/engine/api"
	"orch/engine/spec"
)

// search finds the home of one task among all rows of its data. Its fields don't change after newSearch.
type search struct {
	*Ledger
	task *task

	taskGroups   *Groups // of the release that declares the task's version
	targetGroups *Groups // of the release that the service runs, or is being updated to
	group        *Group  // the slots that the task shares its node with; may be nil

	// Both lists have an element for each of task.volumes.
	volumes    []*taskVolume
	candidates []candidates
}

// taskVolume is one volume or folder of the task.
type taskVolume struct {
	spec.Data
	oneCopy bool    // all slots that mount it share one copy, in either of the two releases
	survey  *survey // who uses its copies, according to the task's release
}

func (l *Ledger) newSearch(t *task) *search {
	s := &search{
		Ledger:       l,
		task:         t,
		taskGroups:   l.groupsOf(l.view.StackOf(t.svc, t.version)),
		targetGroups: l.groupsOf(l.targetStack(t.svc)),
	}
	s.group = s.groupsToFollow().Of(t.svc.Name, t.key)
	for _, d := range t.volumes {
		s.volumes = append(s.volumes, &taskVolume{
			Data:    d,
			oneCopy: s.taskGroups.TiesToOneNode(d.Name) || s.targetGroups.TiesToOneNode(d.Name),
			survey:  l.survey(s.taskGroups, t.svc.Stack, d),
		})
	}
	for _, vol := range s.volumes { // the candidates for one volume depend on who uses the others
		s.candidates = append(s.candidates, s.findCandidates(vol))
	}
	return s
}

// targetStack returns the stack that a service runs, or is being updated to. A release that is rolling back doesn't
// count.
func (l *Ledger) targetStack(svc *api.Service) *api.StackSpec {
	if release := l.view.Underway(svc.Stack); release.GetPhase() == api.PhaseForward {
		return release.Spec
	}
	return l.view.StackOf(svc, svc.Version)
}

// findHome returns the node of the task's data, or else the node of its group, or else one with an empty copy.
func (s *search) findHome() *Home {
	if withData := s.candidatesWithData(); len(withData) > 0 {
		return s.homeWithData(withData)
	}
	if row := s.rowOfGroup(); row != nil {
		home := s.newHome(row)
		home.NodeIsOptional = !s.isBinding(row, allListedSlots)
		return home
	}
	for _, c := range s.candidates {
		if len(c.empty) > 0 {
			home := s.newHome(c.empty[0])
			home.Own = true
			home.NodeIsOptional = true
			s.reserve(home.Row) // so that the next replica prefers another empty copy
			return home
		}
	}
	return s.newHome(nil)
}

// homeWithData is findHome for a task that some of its volumes tie to a node.
func (s *search) homeWithData(volumes []candidates) *Home {
	row, wait := s.chooseRow(volumes)
	home := s.newHome(row)
	if wait != nil {
		home.Wait = wait
		return home
	}
	home.Own = true
	for i, c := range s.candidates {
		home.boundRows[i] = rowOn(c.binding, home.Node)
	}
	s.reserveCopiesOn(home.Node)

	// The volumes that the task lacks on that node would start empty. That must neither ignore data on another node,
	// nor create a volume with one copy on two nodes. A task that waits reserves its node too, as its data is there.
	waitForData := s.checkNoDataIsIgnored(home.Node)
	waitForOneNode := s.reserveNewVolumes(row)
	home.Wait = cmp.Or(waitForData, waitForOneNode)
	return home
}

// newHome returns a home on the node of a row, or on any node if the row is nil.
func (s *search) newHome(row *api.Volume) *Home {
	return &Home{
		Node: row.GetNodeId(), Row: row, Group: s.group, Globals: s.globalNeighbors(),
		task: s.task, search: s, boundRows: make([]*api.Volume, len(s.volumes)),
	}
}

// groupsToFollow returns the groups of the release that decides with which slots the task shares its node. The newer
// one comes first. Say that a release makes worker share a volume with web, and a task of web's old version is placed
// meanwhile. It must not create the volume on a node where worker can't join it.
func (s *search) groupsToFollow() *Groups {
	if s.targetGroups.Of(s.task.svc.Name, s.task.key) != nil {
		return s.targetGroups
	}
	return s.taskGroups
}

// globalNeighbors returns the global services that mount one of the task's volumes.
func (s *search) globalNeighbors() (services []*api.ServiceSpec) {
	for _, vol := range s.volumes {
		if vol.Kind != api.VolumeFolder { // a folder belongs to its host, and not to a global service there
			services = append(services, s.taskGroups.Global(vol.Name)...)
		}
	}
	return services
}

// meetsConstraints reports whether the constraints of the task and its group allow the node of a row. A removed node
// counts as allowed, because its labels are unknown, and its copy may be the one that is meant.
func (s *search) meetsConstraints(row *api.Volume) bool {
	node := s.view.Node(row.NodeId)
	if node == nil {
		return true
	}
	return spec.Fits(s.task.svc.Spec, node) && s.group.Suits(node)
}
