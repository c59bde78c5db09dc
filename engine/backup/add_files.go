package backup

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// This file words the advice for files that a restored database may refer to in vain.

// adviseAdding returns the end of a warning: how to get the files of a backup back, which may be nil.
func (p *part) adviseAdding(v state.View, b *api.Backup) string {
	if b == nil {
		return ""
	}
	other := unusedVolumeID(v, p.id+"-"+b.ShortID())
	restore := fmt.Sprintf("orch volume restore %s --backup %s", p.id, b.ShortID())
	return fmt.Sprintf("; its backup of %s stays for %.0f hours after this restore; if the volume was emptied, `%s` "+
		"brings those files back, but drops all later ones; to only add them, first run `%[3]s --as %s`; then %s",
		formatTime(takenAt(b)), api.TrashFor.Hours(), restore, other, p.howToAdd(v, other, "adds them"))
}

// unusedVolumeID returns an id, with a number if a volume has it already. A restore would replace that volume's data.
func unusedVolumeID(v state.View, wanted string) string {
	id := wanted
	for n := 2; len(v.Copies(id)) > 0; n++ {
		id = fmt.Sprintf("%s-%d", wanted, n)
	}
	return id
}

// adviseAddingWrittenUntil returns the end of a warning: how to add the files of the data that was in use at a time.
func (p *part) adviseAddingWrittenUntil(v state.View, at time.Time) string {
	old := first(p.copiesInUseAt(v, at), func(row *api.Volume) bool { return !row.Missing && !row.Trash.GetPurge() })
	if old.GetTrash() != nil {
		return p.adviseAddingCopy(v, old)
	}
	return p.adviseAddingReplaced(v)
}

// adviseAddingReplaced returns the end of a warning: how to add the files of the data that goes to the trash.
func (p *part) adviseAddingReplaced(v state.View) string {
	if !p.hasData() || p.row.Missing || p.isReplacedAlready() {
		return ""
	}
	return p.adviseAddingMoved(v) + p.adviseAddingCopy(v, p.row)
}

// adviseAddingMoved returns the end of a warning: how to add the files of the copy that a move has left behind since
// the chosen backup. It returns "" while the part's own node is up, as its data has those files too.
func (p *part) adviseAddingMoved(v state.View) string {
	if p.chosen == nil || v.Node(p.row.NodeId).GetStatus() == api.NodeUp {
		return ""
	}
	// A copy from before the data was last replaced has files that an operator has discarded.
	since := span.Later(takenAt(p.chosen), replacedAt(v, p.row))
	sources := filter(p.knownCopies(v), func(row *api.Volume) bool {
		if !isLeftByMove(row) || !row.Trash.At.AsTime().After(since) {
			return false
		}
		return !row.Missing && !row.Trash.Purge && v.Node(row.NodeId).GetStatus() == api.NodeUp
	})
	if len(sources) == 0 {
		return ""
	}
	source := slices.MaxFunc(sources, func(a, b *api.Volume) int {
		return a.Trash.At.AsTime().Compare(b.Trash.At.AsTime())
	})
	return fmt.Sprintf("; the copy that a move left on %s has the files until %s, and %s",
		source.NodeName, formatTime(source.Trash.At.AsTime()), p.howToAddCopy(v, source, "adds them"))
}

func (p *part) adviseAddingCopy(v state.View, row *api.Volume) string {
	switch node := v.Node(row.NodeId); {
	case node == nil:
		return ""
	case node.Status != api.NodeUp:
		return fmt.Sprintf("; if node %s comes back, %s", row.NodeName, p.howToAddCopy(v, row, "adds them"))
	}
	return "; while the replaced data is in the trash, " + p.howToAddCopy(v, row, "adds those that it has")
}

// isReplacedAlready reports whether a part's row has got its new data from an earlier command.
func (p *part) isReplacedAlready() bool {
	return p.isRecovered || (p.row.Busy() && p.row.Operation.Committed())
}

// HowToAddFiles returns the advice for adding the files of a copy in the trash to its volume. It returns "" unless
// that volume has the files of a database: any other data may be damaged by mixing two of its states.
func HowToAddFiles(v state.View, row *api.Volume) string {
	var all parts
	for _, t := range withoutHistories(v, declaredByRank(subjectsOf(v, row.Stack()))) {
		all = append(all, &part{track: t})
	}
	files := first(all, func(p *part) bool { return p.id == row.Id })
	if files == nil {
		return ""
	}
	for _, db := range all {
		if db.isKnownDatabase(v) && files.hasFilesOf(v, db) {
			return files.howToAddCopy(v, row, "adds those that the volume lacks, even if they were deleted since")
		}
	}
	return ""
}

// howToAddCopy is howToAdd for another copy of a part's volume.
func (p *part) howToAddCopy(v state.View, row *api.Volume, effect string) string {
	return p.howToAdd(v, fmt.Sprintf("%s --node %s --generation %d", p.id, row.NodeName, row.Generation), effect)
}

// howToAdd returns the commands that copy an export's files into a part's volume, with their effect. Only GNU tar can
// skip the files that exist: BusyBox's `tar -k` stops at the first one.
func (p *part) howToAdd(v state.View, export, effect string) string {
	stack := api.StackOfSubject(p.id)
	for _, svc := range v.ServicesOf(stack) {
		mount := first(svc.Spec.Task.GetMounts(), func(m *api.Mount) bool {
			return m.Type == api.MountVolume && !m.ReadOnly && api.VolumeID(stack, m.Source) == p.id
		})
		if mount == nil || svc.Spec.Mode == api.ModeJob || p.copy != "" {
			continue
		}
		withTar := fmt.Sprintf("orch exec -i %s tar -x --skip-old-files -C %s", svc.Id, mount.Target)
		withoutTar := fmt.Sprintf("orch cp -a - %s:%s", svc.Id, mount.Target)
		return fmt.Sprintf("`orch volume export %s | %s` %s; without GNU tar in the image, `orch volume export %[1]s "+
			"| %[4]s` does, but it also overwrites files that have changed since", export, withTar, effect, withoutTar)
	}
	return fmt.Sprintf("`orch volume export %s files.tar` followed by `orch cp` %s", export, effect)
}
