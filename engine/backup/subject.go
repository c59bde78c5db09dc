package backup

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Reads the state into subjects and tracks. A track has its own schedule and retention: there is one for each copy of a
// volume, whatever its target, and one for the cluster's state on each target. For example, the subject shop/data of a
// service with two replicas has two tracks. The copy of db.1 has the name "", and the other one is named "shop/db.2". A
// global service's copies (PerNode) are named after their nodes.

// subject is a volume or the cluster's state, with all its rows.
type subject struct {
	id      string
	release *api.Release     // whose declarations are in force; nil: there is none
	backups []*api.Backup    // newest first, with those that have expired
	open    []*api.BackupRun // with those that the pass has started
	ended   []*api.BackupRun // the last to end first
	tracks  []*track
	rank    rank // 0: it isn't a declared volume
}

// Usable returns the backups of a subject that haven't expired, newest first.
func Usable(v state.View, subject string) []*api.Backup {
	return filter(v.BackupsOf(subject), func(b *api.Backup) bool { return b.ExpiredAt == nil })
}

// CopyOf returns the Backup.copy of a row. It is empty for the data of a service's first slot, whether or not there are
// others, so that scaling doesn't change it.
func CopyOf(v state.View, row *api.Volume) string {
	if row.PerNode {
		return row.NodeName
	}
	if len(row.Slots) == 0 || isUnnamedCopy(v, row) {
		return ""
	}
	return slices.MinFunc(row.Slots, state.CompareSlots)
}

// isUnnamedCopy reports whether a row has the data of a first slot. Several services may each have their own copy of
// one volume. Their backups must stay apart, so outside the trash only the oldest such row counts.
func isUnnamedCopy(v state.View, row *api.Volume) bool {
	if !hasFirstSlot(row) {
		return false
	}
	if row.InTrash() {
		return true
	}
	for _, other := range v.Copies(row.Id) {
		if other.Number < row.Number && !other.InTrash() && hasFirstSlot(other) {
			return false
		}
	}
	return true
}

func hasFirstSlot(row *api.Volume) bool {
	return !row.PerNode && slices.ContainsFunc(row.Slots, func(id string) bool { return strings.HasSuffix(id, ".1") })
}

// declaredBackup returns the backup that a release declares for a volume, by its id, or nil. Replicas have the same
// data, and their backups from different moments wouldn't fit together, so only the first slot's volume has one.
func declaredBackup(r *api.Release, id string) *api.BackupSpec {
	_, name, _ := strings.Cut(id, "/")
	vol := state.VolumeSpecOf(r.GetSpec(), name)
	if vol.GetReplica() && !spec.MayName(inFirstSlot.Fill(vol.Name), name) {
		return nil
	}
	return vol.GetBackup()
}

// inFirstSlot fills in the slot of a volume's name, and keeps the other placeholders.
var inFirstSlot = api.TaskNames{
	Slot: "1", Node: api.TaskPlaceholder("node"), ID: api.TaskPlaceholder("id"),
	Service: api.TaskPlaceholder("service"), Stack: api.TaskPlaceholder("stack"),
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
		return []*subject{load(v, api.ClusterSubject)}
	}
	idPrefix := api.VolumeID(stack, "")
	ids := append(v.BackupSubjects(idPrefix), declaredVolumes(v, stack)...)
	slices.Sort(ids)
	for _, id := range slices.Compact(ids) {
		all = append(all, load(v, id))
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
		if isCurrent(row) && declaredBackup(release, row.Id) != nil {
			ids = append(ids, row.Id)
		}
	}
	return ids
}

// isCurrent reports whether a row is a volume that orch manages, and is outside the trash.
func isCurrent(row *api.Volume) bool { return row.Kind == api.VolumeManaged && !row.InTrash() }

// load reads a subject.
func load(v state.View, id string) *subject {
	s := &subject{id: id, backups: v.BackupsOf(id)}
	for _, run := range v.BackupRunsOf(id) {
		if run.Open() {
			s.open = append(s.open, run)
		} else {
			s.ended = append(s.ended, run)
		}
	}
	// Epoch is the index of the entry that last changed a run, so this order doesn't depend on clocks.
	slices.SortStableFunc(s.ended, func(a, b *api.BackupRun) int { return cmp.Compare(b.Epoch, a.Epoch) })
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
		t.usable = append(t.usable, b)
	}
	for _, t := range s.tracks {
		t.origin = originOfData(v, t.row, t.usable)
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
	rows := filter(v.Copies(s.id), isCurrent)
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

// track returns the track of a backup or a run, or nil.
func (s *subject) track(copy, target string) *track {
	return first(s.tracks, func(t *track) bool { return t.matches(copy, target) })
}

// hasUsableOn reports whether the subject has a backup on a target that hasn't expired.
func (s *subject) hasUsableOn(target string) bool {
	return slices.ContainsFunc(s.backups, func(b *api.Backup) bool { return b.Target == target && b.ExpiredAt == nil })
}

func (s *subject) isCluster() bool { return s.id == api.ClusterSubject }

// isBeingRead reports whether an open run reads a backup. A run that makes a backup doesn't count: its field Backup
// only names the previous one.
func (s *subject) isBeingRead(b *api.Backup) bool {
	return slices.ContainsFunc(s.open, func(r *api.BackupRun) bool {
		return r.Kind != api.RunBackup && r.Backup.GetId() == b.Id
	})
}
