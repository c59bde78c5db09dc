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
		notes = append(notes, RestoreEffect(p))
		if HasReplay(p) && ReplacesData(p) {
			notes = append(notes, fmt.Sprintf("`%s` reverses all of it.\n", UndeleteCommand(p)))
		}
	}
	for _, p := range plans {
		for _, w := range p.Warnings {
			notes = append(notes, RestoreWarning(w))
		}
	}
	for i, note := range notes {
		if !slices.Contains(notes[:i], note) { // the plans for one stack or one lost node have notes in common
			text += note
		}
	}
	return text
}

// maxWarningLine is the length up to which a warning stays on one line.
const maxWarningLine = 160

// RestoreWarning returns the lines for a warning of a plan. A long one gets a line for each clause, so that no command
// in it is broken.
func RestoreWarning(warning string) string {
	text := "Warning: " + term.Line(warning)
	if len(text) > maxWarningLine {
		text = strings.ReplaceAll(text, "; ", ";\n  ")
	}
	return text + "\n"
}

// HasReplay reports whether a plan fills a volume from its history.
func HasReplay(p *api.VolumeRestore) bool {
	return slices.ContainsFunc(p.Volumes, func(v *api.RestoredVolume) bool { return v.Replay != nil })
}

// ReplacesData reports whether a plan is going to put data in the trash that an undelete can bring back.
func ReplacesData(p *api.VolumeRestore) bool {
	row := p.Move.Volumes[0].Row
	if row.Operation.Committed() {
		return false // the command has joined the restore late, when the row described the new data already
	}
	return row.Exists && !row.Missing && !volumeop.Of(row.Operation).Fences
}

// UndeleteCommand returns the command that reverses a plan for which ReplacesData holds.
func UndeleteCommand(p *api.VolumeRestore) string {
	row := p.Move.Volumes[0].Row
	if row.Operation.GetOfStack() {
		return "orch volume undelete " + row.Stack()
	}
	return fmt.Sprintf("orch volume undelete %s --node %s --generation %d", row.Id, row.NodeName, row.Generation)
}

// restoredText returns the lines about one volume of a plan.
func restoredText(v *api.RestoredVolume, node string, m *api.VolumeMove) string {
	if v.Replay != nil {
		return replayedText(v, node, m)
	}
	b, of := v.Backup, ""
	if b.Subject != v.Id {
		of = " of " + b.Subject
	}
	text := fmt.Sprintf("Volume %s on %s gets backup %s%s from %s:\n", v.Id, node, b.ShortID(), of, b.Target)
	text += fmt.Sprintf("  taken   %s (%s ago) on %s, %s\n", zonedTime(b.TakenAt),
		cli.Ago(b.TakenAt), cmp.Or(b.NodeName, "an unknown node"), bytesize.Format(b.Size))
	text += "  check   " + checkText(b.Check) + "\n  lost    " + RestoreLoss(v, m) + "\n"
	if v.Loader != "" {
		image := term.Line(cmp.Or(v.LoaderImage, "a process"))
		text += fmt.Sprintf("  loader  %s (%s) loads the dump\n", v.Loader, image)
	}
	return text
}

// RestoreEffect returns the lines that say what a restore or a recovery does to tasks, if anything.
func RestoreEffect(p *api.VolumeRestore) string {
	if p.Move.Volumes[0].Row.Operation.GetStackStopped() {
		return effectOnSlots(p)
	}
	return effectOnSlots(p) + PausesText(p.Pauses)
}

// PausesText returns the lines about the services that stop while data is replaced, if there are any.
func PausesText(services []string) string {
	if len(services) == 0 {
		return ""
	}
	return fmt.Sprintf("These services stop for the switch, and then start again: %s.\n"+
		"Clients outside the stack aren't stopped, nor are consoles that mount none of these volumes.\n"+
		"A task whose node or runtime is down only stops once that is back.\n",
		strings.Join(services, ", "))
}

// UndeletePauses returns the ids of the services that an undelete pauses, given the rows as it leaves them.
func UndeletePauses(rows []*api.Volume) (services []string) {
	for _, row := range rows {
		services = append(services, row.Trash.GetPauses()...)
	}
	slices.Sort(services)
	return slices.Compact(services)
}

// effectOnSlots is RestoreEffect for the tasks that mount the volumes.
func effectOnSlots(p *api.VolumeRestore) string {
	m := p.Move
	switch first := m.Volumes[0].Row; {
	case volumeop.Of(first.Operation).Fences && !first.Missing:
		return fmt.Sprintf("The tasks on the old node %s may still run, and orch doesn't wait for them: make sure "+
			"that its host is off.\nIf it returns, it stops them and keeps its data in the trash.\n", m.From)
	case first.Operation.GetStackStopped():
		return fmt.Sprintf("The stack stays stopped: `orch stack start %s` starts it afterward.\n", first.Stack())
	case len(m.Slots) > 0 && HasReplay(p):
		return fmt.Sprintf("Once the data is ready, %s will restart on it.\n", strings.Join(m.Slots, ", "))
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
	case v.Replay == nil && v.Id != v.Backup.Subject:
		return "all data that " + v.Id + " has now"
	}
	lost := max(v.WrittenUntil.AsTime().Sub(v.Backup.TakenAt.AsTime()), 0).Round(time.Second)
	for _, status := range m.Volumes {
		if status.Id == v.Id && status.HistoryOf != "" {
			return fmt.Sprintf("%s of the history of %s, until %s, and the time since then unless it can catch up; "+
				"this doesn't change the database", span.Format(lost), status.HistoryOf, zonedTime(v.WrittenUntil))
		}
	}
	op := m.Volumes[0].Row.Operation
	isRecovery := volumeop.Of(op).Fences
	tasksStillWrite := !isRecovery && !op.GetStackStopped() && len(m.Slots) > 0
	if tasksStillWrite {
		return span.Format(lost) + " of writes so far, and all that follow until the tasks stop for the switch"
	}
	loss := fmt.Sprintf("%s of writes: all since the backup, until %s", span.Format(lost), zonedTime(v.WrittenUntil))
	if v.Replay != nil {
		loss = replayLoss(v)
	}
	// A node that is only cut off, or whose agent hangs, counts as down while its tasks go on writing.
	if isRecovery && !m.Volumes[0].Row.Missing {
		loss += fmt.Sprintf("; if the host of %s still runs, also all that clients have written there since", m.From)
	}
	return loss
}
