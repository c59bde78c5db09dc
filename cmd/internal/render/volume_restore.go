package render

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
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
		if slices.Index(notes, note) == i {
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
	if op := m.Volumes[0].Row.Operation; !volumeop.Of(op).Fences && !op.GetStackStopped() && len(m.Slots) > 0 {
		return span.Format(lost) + " of writes so far, and all that follow until the tasks stop for the switch"
	}
	return fmt.Sprintf("%s of writes: all since the backup, until %s", span.Format(lost),
		v.WrittenUntil.AsTime().Local().Format(time.DateTime))
}

// serveTimeout is how long tasks may take to serve after a restore has ended. The operation itself only waits for those
// that it could prepare.
const serveTimeout = 10 * time.Minute

// AwaitRestoredTasks returns nil once the tasks that use the volumes of a restore serve, and an error if they won't.
func AwaitRestoredTasks(ctx context.Context, client clients.Cluster, r *api.VolumeRestore) error {
	if len(r.Move.Slots) == 0 {
		return nil
	}
	stack, problem := r.Move.Volumes[0].Row.Stack(), ""
	waiting, cancel := context.WithTimeout(ctx, serveTimeout)
	defer cancel()
	var earlier []*api.Task
	_ = cli.WaitUntil(waiting, 500*time.Millisecond, func() bool { // problem says why it has ended
		tasks, err := clients.Call(waiting, client.ListTasks, &api.ListTasksRequest{Stack: stack, All: true})
		if err != nil {
			problem = cmp.Or(problem, "its tasks can't be listed: "+clients.Explain(err))
			return false
		}
		if earlier == nil {
			earlier = tasks.Tasks
		}
		var fails bool
		problem, fails = notServing(tasks.Tasks, earlier, r.Move.Slots)
		return problem == "" || fails || lacksData(waiting, client, stack, r.Move.Slots)
	})
	if problem == "" {
		return nil
	}
	return cli.Exit(1, fmt.Sprintf("orch: the data is restored, but %s\n`orch ps %s` shows the tasks.", problem, stack))
}

// notServing describes one of some slots that should serve and doesn't. It reports whether a task of that slot has
// failed since an earlier list was made, or for good.
func notServing(tasks, earlier []*api.Task, slots []string) (problem string, fails bool) {
	hasFailed := func(t *api.Task) bool { return t.GetStatus().GetState() == api.TaskState_TASK_STATE_FAILED }
	for _, slot := range slots {
		own := slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool { return t.SlotId != slot || t.Run > 0 })
		slices.SortFunc(own, func(a, b *api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
		t := state.Latest(own)
		if slices.ContainsFunc(own, state.Ready) || !hasFailed(t) && !state.Wanted(t) {
			continue
		}
		why := cmp.Or(phrase.Reason(t.Wait), t.Status.GetMessage(), "it isn't ready")
		problem = slot + " doesn't serve: " + term.Line(why)
		if hasFailed(t) || slices.ContainsFunc(own, func(t *api.Task) bool {
			isKnown := func(e *api.Task) bool { return e.Id == t.Id && hasFailed(e) }
			return hasFailed(t) && !slices.ContainsFunc(earlier, isKnown)
		}) {
			return problem, true
		}
	}
	return problem, false
}

// lacksData reports whether one of some slots needs a volume that only an operator can bring back.
func lacksData(ctx context.Context, client clients.Cluster, stack string, slots []string) bool {
	r, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Stack: stack})
	return err == nil && slices.ContainsFunc(r.Volumes, func(v *api.VolumeStatus) bool {
		return v.Problem != "" && !v.Row.Busy() && slices.ContainsFunc(v.Slots, func(slot string) bool {
			return slices.Contains(slots, slot)
		})
	})
}
