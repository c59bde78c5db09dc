package advice

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/volume"
	"orch/engine/volume/drain"
	"orch/internal/shellwords"
)

// SetVolumeAdvice fills in the advice of a status that has a row and a problem.
func (t Trial) SetVolumeAdvice(status *api.VolumeStatus) {
	row := status.Row
	status.Steps = t.ForVolume(row)
	isUnreachable := status.Condition == api.VolumeUnreachable
	// Giving up the data is only suggested once its node has been down for longer than a reboot takes.
	mayBeRebooting := isUnreachable && !drain.MayBeLost(t.view.Node(row.NodeId), t.now)
	var withoutNode []*api.AdviceStep
	if mayBeRebooting {
		withoutNode = t.earlyRecoveryOf(row)
	} else if isUnreachable {
		withoutNode = t.ifNodeIsGone(row)
	}
	if len(withoutNode) > 0 {
		status.SafeAdvice = Text(status.Steps...)
		status.Steps = append(status.Steps, withoutNode...)
	}
	status.Advice = Text(status.Steps...)
	status.AdviceCode = api.AdviceManual
	if mayBeRebooting {
		return // the web UI must not offer the recovery as the remedy yet
	}
	recovery := Recover(t.view, row)
	if slices.ContainsFunc(status.Steps, func(s *api.AdviceStep) bool { return s.Command == recovery.command }) {
		status.AdviceCode = api.AdviceRecoverVolume
	}
}

// earlyRecoveryOf is earlyRecovery for one row.
func (t Trial) earlyRecoveryOf(row *api.Volume) []*api.AdviceStep {
	isDrained := t.view.Node(row.NodeId).Availability == api.NodeDrain // as for a reboot
	if isDrained || t.isMassOutage() {
		return nil
	}
	if !t.needsBackup(row) || !t.isNeeded(row) {
		return nil
	}
	return If(ifKnownGone, t.Offer(Recover(t.view, row), "brings the volume back "+t.describeSource(row))...)
}

// ifNodeIsGone is IfLost for a row whose node is down.
func (t Trial) ifNodeIsGone(row *api.Volume) []*api.AdviceStep {
	if t.isMassOutage() {
		return If(ifGone, Manual("`orch doctor` says how to do without it"))
	}
	return t.IfLost(row)
}

// ForVolume returns the steps for the problem that volume.Diagnose finds with a row, if any. For a node that is down,
// it only says to bring that back.
func (t Trial) ForVolume(row *api.Volume) []*api.AdviceStep {
	d := volume.Diagnose(t.view, row)
	if d.Problem == "" {
		return nil
	}
	switch d.Condition {
	case api.VolumeInTrash:
		return t.forOrphan(row)
	case api.VolumeStranded:
		return append(t.rejoin(row), t.IfLost(row)...)
	case api.VolumeUnreachable:
		return manual("bring node %s back; if its host has left the cluster, orch finds the data once you "+
			"join it again under another name, as a worker with the same labels", row.NodeName)
	case api.VolumeMissing:
		return slices.Concat(manual("put it back there or mount its disk"), t.fromTrash(row), t.IfLost(row))
	case api.VolumeUnowned:
		steps := []*api.AdviceStep{t.OfferOrExplain(t.adopt(row), "uses it")}
		setAside := t.Offer(t.abandon(row), "leaves it as it is, and lets tasks start on an empty volume")
		return append(steps, If("if it isn't the right data", setAside...)...)
	case api.VolumeOutdated:
		keep := t.Offer(t.adopt(row).discarding(), "keeps the older data")
		return append(t.newerCopy(row), If("if the newer data is lost", keep...)...)
	case api.VolumeMismatched:
		abandon := t.Offer(t.abandon(row), "lets its tasks start without it")
		return append(manual("declare it as before"), If("if you don't need that data", abandon...)...)
	case api.VolumeSplit:
		return t.forSplit(row, d.ApartFrom)
	default:
		return nil // the other conditions are no problems
	}
}

// manual returns a list with one step that is only text.
func manual(format string, args ...any) []*api.AdviceStep {
	return []*api.AdviceStep{Manual(fmt.Sprintf(format, args...))}
}

func (t Trial) requestFor(row *api.Volume) *api.VolumeRequest {
	return volume.RequestFor(row, t.view.Copies(row.Id))
}

func (t Trial) adopt(row *api.Volume) Request { return Adopt(t.requestFor(row)) }

// forOrphan is for a copy that its node has come back with after the volume was recovered.
func (t Trial) forOrphan(row *api.Volume) []*api.AdviceStep {
	r := t.requestFor(row)
	undelete := t.Offer(Undelete(r), "returns to that copy, without what was written since")
	purge := t.Offer(changeCopy("purge", r, volume.Purge).discarding(), "deletes it")
	// A node often comes back with several orphans, and each needs a file of its own.
	file := strings.ReplaceAll(row.Id, "/", "-") + "-" + row.NodeName + ".tar"
	export := &api.AdviceStep{
		Command: fmt.Sprintf("orch volume export %s %s --node %s --generation %d",
			shellwords.Quote(row.Id), shellwords.Quote(file), row.NodeName, row.Generation),
		Effect:    "saves them, so do that first",
		Condition: "if you may need its files",
	}
	return slices.Concat(
		[]*api.AdviceStep{export},
		If("if it only has plain files", t.addFiles(row)...),
		If("if you prefer its data", undelete...),
		If("if you don't need it", purge...),
	)
}

// addFiles says how a volume gets the files of its orphaned copy, if it is one that has a database's files.
func (t Trial) addFiles(orphan *api.Volume) []*api.AdviceStep {
	advice := backup.HowToAddFiles(t.view, orphan)
	if advice == "" {
		return nil
	}
	return manual("%s", advice)
}

// rejoin says how the data on a removed node comes back to the cluster.
func (t Trial) rejoin(row *api.Volume) []*api.AdviceStep {
	if t.view.NodeNamed(row.NodeName) == nil {
		return manual("orch finds the data once you join that host again")
	}
	return manual("join the host that has the data, or put it on a node and run `orch volume adopt %s --node NODE`",
		row.Id)
}

// fromTrash offers the newest copy in the trash that can replace a row.
func (t Trial) fromTrash(row *api.Volume) []*api.AdviceStep {
	for _, c := range volume.EarlierCopies(t.view, row) {
		if step, err := t.Try(t.adopt(c).discarding(), "takes the copy in the trash"); err == nil {
			return If("if older data will do", step)
		}
	}
	return nil
}

// newerCopy says how to get to the copy that has replaced an outdated row.
func (t Trial) newerCopy(row *api.Volume) []*api.AdviceStep {
	if row.Kind != api.VolumeManaged {
		return manual("`orch volume adopt %s --node NODE` uses the copy on the node that it was moved to", row.Id)
	}
	newest := volume.NewestOtherCopy(t.view, row)
	if newest == nil {
		return manual("join the host that has the newer data, and adopt its copy")
	}
	return []*api.AdviceStep{t.OfferOrExplain(t.adopt(newest), "uses the newest other copy")}
}
