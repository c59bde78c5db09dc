package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/internal/bytesize"
	"orch/internal/span"
)

// RestorePlan returns the lines that say what some restores or recoveries do, and what they lose.
func RestorePlan(plans ...*api.VolumeRestore) (text string) {
	var notes []string
	for _, p := range plans {
		for _, v := range p.Volumes {
			text += restoredText(v, cmp.Or(v.Node, p.Move.To), p.Move)
		}
		notes = append(notes, RestoreEffect(p.Move))
	}
	for _, p := range plans {
		for _, w := range p.Warnings {
			notes = append(notes, "Warning: "+term.Line(w)+"\n")
		}
	}
	for i, note := range notes {
		if !slices.Contains(notes[:i], note) { // the plans for one stack or one lost node have notes in common
			text += note
		}
	}
	return text
}

// restoredText returns the lines about one volume of a plan.
func restoredText(v *api.RestoredVolume, node string, m *api.VolumeMove) string {
	b, of := v.Backup, ""
	if b.Subject != v.Id {
		of = " of " + b.Subject
	}
	text := fmt.Sprintf("Volume %s on %s gets backup %s%s from %s:\n", v.Id, node, b.ShortID(), of, b.Target)
	text += fmt.Sprintf("  taken   %s (%s ago) on %s, %s\n", b.TakenAt.AsTime().Local().Format(time.DateTime),
		cli.Ago(b.TakenAt), cmp.Or(b.NodeName, "an unknown node"), bytesize.Format(b.Size))
	text += "  check   " + checkText(b.Check) + "\n  lost    " + RestoreLoss(v, m) + "\n"
	if v.Loader != "" {
		image := term.Line(cmp.Or(v.LoaderImage, "a process"))
		text += fmt.Sprintf("  loader  %s (%s) loads the dump\n", v.Loader, image)
	}
	return text
}

// RestoreEffect returns the lines that say what a restore or a recovery does to tasks, if anything.
func RestoreEffect(m *api.VolumeMove) string {
	switch first := m.Volumes[0].Row; {
	case volumeop.Of(first.Operation).Fences && !first.Missing:
		return fmt.Sprintf("The tasks on the old node %s may still run, and orch doesn't wait for them: make sure "+
			"that its host is off.\nIf it returns, it stops them and keeps its data in the trash.\n", m.From)
	case first.Operation.GetStackStopped():
		return fmt.Sprintf("The stack stays stopped: `orch stack start %s` starts it afterward.\n", first.Stack())
	case len(m.Slots) > 0:
		return fmt.Sprintf("Once the backup has been read, %s will restart on it.\n", strings.Join(m.Slots, ", "))
	}
	return ""
}

func checkText(c *api.BackupCheck) string {
	switch {
	case c == nil:
		return "never verified"
	case !c.Ok:
		return "FAILED " + cli.Ago(c.At) + " ago"
	}
	return fmt.Sprintf("verified %s ago, in %s", cli.Ago(c.At), Elapsed(c.Took))
}

// RestoreLoss returns what a volume loses by a restore.
func RestoreLoss(v *api.RestoredVolume, m *api.VolumeMove) string {
	switch {
	case v.WrittenUntil == nil:
		return "nothing: the volume has no data now"
	case v.Id != v.Backup.Subject:
		return "all data that " + v.Id + " has now"
	}
	lost := max(v.WrittenUntil.AsTime().Sub(v.Backup.TakenAt.AsTime()), 0).Round(time.Second)
	op := m.Volumes[0].Row.Operation
	isRecovery := volumeop.Of(op).Fences
	tasksStillWrite := !isRecovery && !op.GetStackStopped() && len(m.Slots) > 0
	if tasksStillWrite {
		return span.Format(lost) + " of writes so far, and all that follow until the tasks stop for the switch"
	}
	return fmt.Sprintf("%s of writes: all since the backup, until %s", span.Format(lost),
		v.WrittenUntil.AsTime().Local().Format(time.DateTime))
}
