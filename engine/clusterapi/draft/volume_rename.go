package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/rename"
)

// resolveVolumes gives the volumes of a draft their stored names, so that all later checks see the data that tasks get.
// A stored name is a volume's first name. A rename only adds an alias for it (see package rename).
func (d *Draft) resolveVolumes(v state.View) error {
	if d.volumeNames == nil { // RenameVolume, or an earlier call, may have set it
		d.volumeNames = rename.Of(v, d.Release.Stack)
	}
	if err := d.volumeNames.Resolve(d.Release.Spec); err != nil {
		return refusal(Invalid, err)
	}
	// Whether this check applies to a rollback depends on its pace, so SetPace makes it.
	if err := rename.CheckCounts(v, d.Release.Spec); err != nil && !d.isRollback {
		return refusal(Invalid, err)
	}
	return nil
}

// RenameVolume returns a draft that gives a volume another name. If another volume has that name, the request needs
// --replace, and that volume is displaced: its copies go to the trash. If services mount it, they restart with the
// renamed volume's data, and the release is never rolled back, because their old data is in the trash by then.
func (b *Builder) RenameVolume(
	ctx context.Context, r *api.RenameVolumeRequest, by string, now time.Time,
) (*Draft, error) {
	v := b.View()
	stack, from, _ := strings.Cut(r.Volume, "/")
	refuse := func(err error) (*Draft, error) {
		return nil, refusal(Blocked, fmt.Errorf("cannot rename volume %q: %w", r.Volume, err))
	}
	st := v.Stack(stack)
	if st == nil && !v.HasVolumes(stack) {
		return nil, &Missing{"stack", stack}
	}
	if st == nil || st.Removed {
		return refuse(fmt.Errorf("its stack was removed: deploy it with volume(%q, renamed_from = %q)", r.Name, from))
	}
	d := draftOfRunning(v, st)
	d.volumeNames = rename.Of(v, stack)
	d.KeepStopped = st.Stopped
	d.Release.CausePhrase = phrase.RenameVolume(from, r.Name)
	// This has to come before Rename, after which the new name means the renamed volume.
	displaced, isMounted := d.volumeNames.Displaced(from, r.Name)
	if err := d.volumeNames.Rename(from, r.Name, ""); err != nil { // a command has no origin in a playbook
		return refuse(err)
	}
	if err := checkAtRest(v, stack); err != nil {
		return refuse(err)
	}
	if isMounted {
		d.Release.CausePhrase = phrase.ReplaceVolume(from, r.Name)
	}
	// A mounted volume may have no copy yet. Taking its name still changes the data of its services, so it needs
	// --replace too.
	if len(displaced) > 0 || isMounted {
		if err := d.displace(v, r, displaced, state.NewTrash(phrase.TrashRenamedOver(r.Volume), by, now)); err != nil {
			return refuse(err)
		}
	}
	return b.complete(ctx, d)
}

// checkAtRest returns an error if a release would interrupt something in a stack.
func checkAtRest(v state.View, stack string) error {
	for _, row := range v.VolumesOf(stack) {
		if row.Busy() {
			return fmt.Errorf("the %s of volume %q is in progress: %s",
				volumeop.Of(row.Operation).Noun, row.Id, volumeop.HowToEnd(row))
		}
	}
	if r := v.Underway(stack); r != nil && !v.Stack(stack).Stopped {
		return fmt.Errorf("release %d is in progress: wait for its end, or stop the stack with `orch stack stop %s`",
			r.Number, stack)
	}
	return nil
}

// displace puts the copies of the volume that loses its name into the trash, unless they are there already. The changed
// rows go into d.dataSwitch, which is committed with the release.
func (d *Draft) displace(v state.View, r *api.RenameVolumeRequest, rows []*api.Volume, trash *api.VolumeTrash) error {
	id := v.StoredVolume(r.Volume)
	if !slices.ContainsFunc(v.Copies(id), func(row *api.Volume) bool { return row.Exists && !row.InTrash() }) {
		return fmt.Errorf("it has no data to replace volume %q with: undelete or restore it first", r.Name)
	}
	if !r.Replace {
		_, from, _ := strings.Cut(r.Volume, "/")
		if advice := d.volumeNames.TrashAdvice(from, r.Name, "take the name anyway with --replace"); advice != "" {
			return errors.New(advice)
		}
		return fmt.Errorf("the stack already has a volume %q: --replace puts that in the trash, and restarts its "+
			"tasks with the data of %q", r.Name, r.Volume)
	}
	change := &api.ChangeVolumes{}
	for _, row := range rows {
		if row.InTrash() {
			continue
		}
		if n := v.Node(row.NodeId); n != nil && !state.KnowsRows(n) {
			return fmt.Errorf("node %q is too old to keep volume %q in the trash: run `orch upgrade`", n.Name, row.Id)
		}
		row = proto.CloneOf(row)
		row.Trash = proto.CloneOf(trash)
		row.Trash.Until = nil // no expiry: it may have the only copy of what was written since the name changed
		change.Put = append(change.Put, row)
		d.warnf("The data that %s has had on %s goes to the trash, and stays "+
			"there until an admin runs `orch volume purge %[1]s`.", row.Id, row.NodeName)
	}
	if len(change.Put) > 0 {
		d.dataSwitch = change
	}
	return nil
}
