package backup

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// declaredBackup returns the backup that a release declares for a volume, by its id, or nil. Replicas have the same
// data, and their backups from different moments wouldn't fit together, so only the first slot's volume has one.
func declaredBackup(r *api.Release, id string) *api.BackupSpec {
	_, name, _ := strings.Cut(id, "/")
	vol := state.VolumeSpecOf(r.GetSpec(), name)
	if vol.GetReplica() && !isOfFirstSlot(name, vol.Name) {
		return nil
	}
	return vol.GetBackup()
}

// isOfFirstSlot reports whether a declared name with placeholders can yield this name in slot 1, as with "data-1".
func isOfFirstSlot(name, declared string) bool {
	onlySlot := api.TaskNames{ // the other placeholders stay, and match anything
		Slot: "1", Node: api.TaskPlaceholder("node"), ID: api.TaskPlaceholder("id"),
		Service: api.TaskPlaceholder("service"), Stack: api.TaskPlaceholder("stack"),
	}
	return spec.MayName(onlySlot.Fill(declared), name)
}

// stacksOf returns the names of all stacks, with those that are gone but have backups or runs, sorted.
func stacksOf(v state.View) []string {
	all := spec.Names(v.Stacks())
	for _, id := range v.BackupSubjects("") {
		if id != api.ClusterSubject {
			all = append(all, api.StackOfSubject(id))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// subjectsOf returns those volumes of a stack that have or should have backups or runs. For stateStack, it
// returns the cluster's state.
func subjectsOf(v state.View, stack string) (all []*subject) {
	if stack == stateStack {
		if len(v.BackupTargets()) == 0 {
			return nil
		}
		return []*subject{loadSubject(v, api.ClusterSubject)}
	}
	idPrefix := api.VolumeID(stack, "")
	ids := append(v.BackupSubjects(idPrefix), declaredVolumes(v, stack)...)
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		all = append(all, loadSubject(v, id))
	}
	assignSets(all)
	return all
}

// declaredVolumes returns the ids of the volumes for which a stack asks for backups. An id may be repeated.
func declaredVolumes(v state.View, stack string) (ids []string) {
	release := v.ReleaseInForce(stack)
	wanted := filter(release.GetSpec().GetVolumes(), func(vol *api.VolumeSpec) bool { return vol.Backup != nil })
	if len(wanted) == 0 {
		return nil
	}
	for _, vol := range wanted {
		if !api.PerTask(vol.Name) {
			ids = append(ids, api.VolumeID(stack, vol.Name))
		}
	}
	// If a name has a placeholder, such as the slot, only the rows show which volumes there are.
	for _, row := range v.VolumesOf(stack) {
		if isManagedOutsideTrash(row) && declaredBackup(release, row.Id) != nil {
			ids = append(ids, row.Id)
		}
	}
	return ids
}

func isManagedOutsideTrash(row *api.Volume) bool {
	return row.Kind == api.VolumeManaged && !row.InTrash()
}

// loadSubject reads a subject without the rest of its stack, so its tracks don't know their sets.
func loadSubject(v state.View, id string) *subject {
	s := &subject{id: id, backups: v.BackupsOf(id)}
	for _, run := range v.BackupRunsOf(id) {
		if run.Open() {
			s.openRuns = append(s.openRuns, run)
		} else {
			s.endedRuns = append(s.endedRuns, run)
		}
	}
	// Epoch is the index of the entry that last changed a run, so this order doesn't depend on clocks.
	slices.SortStableFunc(s.endedRuns, func(a, b *api.BackupRun) int { return cmp.Compare(b.Epoch, a.Epoch) })
	if id == api.ClusterSubject {
		for _, target := range v.BackupTargets() {
			s.tracks = append(s.tracks, &track{subject: s, target: target.Name, spec: clusterSpec(target)})
		}
	} else {
		s.loadCopies(v)
	}
	for _, b := range s.backups {
		if b.ExpiredAt != nil {
			continue
		}
		t := s.track(b.Copy, b.Target)
		if t == nil { // the copy is gone or no longer declared, and only its backups are left
			t = &track{subject: s, copy: b.Copy}
			s.tracks = append(s.tracks, t)
		}
		t.unexpired = append(t.unexpired, b)
	}
	for _, t := range s.tracks {
		t.origin = originOfData(v, t.row, t.unexpired)
	}
	slices.SortStableFunc(s.tracks, func(a, b *track) int { return state.CompareSlots(a.copy, b.copy) })
	return s
}

// loadCopies adds a track for each copy of a volume that a stack wants backed up, or one if there is no copy yet.
func (s *subject) loadCopies(v state.View) {
	s.release = v.ReleaseInForce(api.StackOfSubject(s.id))
	spec := declaredBackup(s.release, s.id)
	if spec == nil {
		return
	}
	_, volume, _ := strings.Cut(s.id, "/")
	s.rank = rankOf(s.release.Spec, volume, spec)
	rows := filter(v.Copies(s.id), isManagedOutsideTrash)
	if used := filter(rows, func(row *api.Volume) bool { return len(row.Slots) > 0 }); len(used) > 0 {
		rows = used // the others were only found on a node, and must not be backed up as the volume's data
	}
	for _, row := range rows {
		name := CopyOf(v, row)
		if t := s.track(name, ""); t == nil {
			s.tracks = append(s.tracks, &track{subject: s, copy: name, spec: spec, row: row})
		} else if v.Node(t.row.NodeId) == nil {
			// A global service's copies are named after their nodes, and a new host has the name of a removed one.
			t.row = row
		}
	}
	if len(rows) == 0 {
		s.tracks = append(s.tracks, &track{subject: s, spec: spec})
	}
}

// assignSets gives the declared tracks of a stack their sets.
func assignSets(subjects []*subject) {
	type schedule struct {
		target string
		every  time.Duration
	}
	all := declaredByRank(subjects)
	sets := map[schedule][]*track{}
	for _, t := range all {
		key := schedule{t.spec.Target, t.spec.Every.AsDuration()}
		sets[key] = append(sets[key], t)
	}
	for _, set := range sets {
		for _, t := range set {
			t.set, t.stack = set, all
		}
	}
}

// loadInStack is like loadSubject, but the tracks know their sets.
func loadInStack(v state.View, id string) *subject {
	for _, s := range subjectsOf(v, api.StackOfSubject(id)) {
		if s.id == id {
			return s
		}
	}
	return loadSubject(v, id) // it has no declaration, backups or runs
}
