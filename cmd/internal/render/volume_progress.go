package render

import (
	"cmp"
	"fmt"
	"io"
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

// volumeProgress prints the progress of an operation on volumes, with a line for each step. A terminal shows the bytes
// of a pass in place; elsewhere they are printed now and then.
type volumeProgress struct {
	*term.Painter
	out  io.Writer
	json bool

	step, wait string    // as they were printed last
	printedAt  time.Time // of the last line
	pass       passStart
}

// passStart is the first progress that was seen of a pass, which is one round of copying: a move makes several, each
// with what has changed meanwhile. The time left is measured from there with this machine's clock, which may differ
// from the cluster's.
type passStart struct {
	seq, done uint64
	at        time.Time
}

// bytesInterval is the time between two lines about one step, unless they go to a terminal.
const bytesInterval = 10 * time.Second

// operationOf returns the operation of a status that has rows. All of them have the same step and outcome.
func operationOf(s *api.VolumeOperationStatus) *api.VolumeOperation { return s.Volumes[0].Operation }

// status prints what is new in a status.
func (p *volumeProgress) status(s *api.VolumeOperationStatus, now time.Time) {
	op := operationOf(s)
	if p.json {
		PrintEvent(p.out, "status", s)
	}
	if p.json || op.GetOutcome() != "" {
		return
	}
	if volumeop.Of(op).Restores && len(op.Slots) == 0 && op.Step != api.VolumeRestoring {
		return // the other steps are about tasks
	}
	step := "  " + VolumeStepText(s, op.GetStep())
	bytes := p.bytes(s, now)
	wait := VolumeWaitText(s)
	isNewWait := wait != "" && wait != p.wait
	isLineDue := now.Sub(p.printedAt) >= bytesInterval
	switch {
	case p.Width > 0:
		if step != p.step && p.step != "" {
			p.Block(p.step + "\n")
			p.Keep()
		}
		p.Block(step + bytes + "\n" + wait)
	case step != p.step:
		fmt.Fprint(p.out, step+bytes+"\n"+wait)
		p.printedAt = now
	case isNewWait && (p.wait == "" || isLineDue): // the start of a wait is printed at once, and its changes later
		fmt.Fprint(p.out, wait)
		p.printedAt = now
	case bytes != "" && p.wait == "" && isLineDue:
		fmt.Fprintln(p.out, step+bytes)
		p.printedAt = now
	default: // nothing was printed, so a wait that has changed is still due
		return
	}
	p.step, p.wait = step, wait
}

// VolumeWaitText returns a line about what keeps an operation from advancing, or "".
func VolumeWaitText(s *api.VolumeOperationStatus) string {
	if i := slices.IndexFunc(s.Progress, func(w *api.VolumeWork) bool { return w.Error != "" }); i >= 0 {
		return "    retrying: " + term.Line(s.Progress[i].Error) + "\n"
	}
	if why := operationOf(s).GetWait().GetReason(); why != "" {
		return "    waiting: " + term.Line(why) + "\n"
	}
	return ""
}

// VolumeStepText returns what a step of an operation does.
func VolumeStepText(s *api.VolumeOperationStatus, step string) string {
	if op := operationOf(s); step == api.VolumeCopy && op.GetStep() == step && len(op.Passes) > 0 {
		return "copying what has changed meanwhile"
	}
	for _, v := range shownVolumes(s) {
		if r := v.Operation.GetReplay(); r != nil && step == api.VolumeRestoring {
			return "reading and replaying the archive " + r.History
		}
	}
	return cmp.Or(volumeop.Steps[step].Doing.Fill("", s.Source, s.Target), step) // a newer engine may have others
}

// shownVolumes returns the volumes that the line about the current step describes. While data is restored, that is one
// replay after the other, and then the volumes that get backups.
func shownVolumes(s *api.VolumeOperationStatus) []*api.Volume {
	if operationOf(s).GetStep() != api.VolumeRestoring {
		return s.Volumes
	}
	for _, v := range s.Volumes {
		if isReplayed(v) && v.Operation.Work == nil {
			return []*api.Volume{v}
		}
	}
	others := slices.DeleteFunc(slices.Clone(s.Volumes), isReplayed)
	if slices.ContainsFunc(others, func(v *api.Volume) bool { return v.Operation.GetWork() == nil }) {
		return others
	}
	return s.Volumes
}

func isReplayed(v *api.Volume) bool { return v.Operation.GetReplay() != nil }

// PassBytes returns how far the current pass of an operation has got, or zeros if no pass runs.
func PassBytes(s *api.VolumeOperationStatus) (done, size uint64) {
	if !volumeop.Steps[operationOf(s).GetStep()].HasBytes {
		return 0, 0
	}
	for _, v := range shownVolumes(s) {
		volumeDone, volumeSize := volumePassBytes(s, v)
		// While a replay reports no bytes, the other volumes' bytes would make the whole step look complete.
		if v.Operation.GetReplay() != nil && volumeSize == 0 {
			return 0, 0
		}
		done += volumeDone
		size += volumeSize
	}
	return done, size
}

// volumePassBytes is PassBytes for one of the operation's volumes.
func volumePassBytes(s *api.VolumeOperationStatus, v *api.Volume) (done, size uint64) {
	if finished := v.Operation.GetWork(); finished != nil {
		return finished.Size, finished.Size
	}
	for _, w := range s.Progress {
		if w.Key == v.Key() && w.Seq == operationOf(s).GetSeq() { // not the progress of an earlier pass
			return w.Done, w.Size
		}
	}
	for _, w := range s.BackupProgress { // a backup run does the work of a restore
		if w.Run == v.Operation.GetRun() {
			return w.Done, w.Size
		}
	}
	return 0, 0
}

// bytes returns how far the current pass has got, as the end of a line: ": 1 GiB of 4 GiB, 30s left". It returns ""
// if no pass runs.
func (p *volumeProgress) bytes(s *api.VolumeOperationStatus, now time.Time) string {
	seq := operationOf(s).GetSeq()
	done, size := PassBytes(s)
	if done+size == 0 {
		return ""
	}
	if p.pass.at.IsZero() || p.pass.seq != seq || done < p.pass.done {
		p.pass = passStart{seq: seq, done: done, at: now}
	}
	text := ": " + bytesize.Format(done)
	if size < done { // an archive's size isn't known, and a volume may grow
		return text
	}
	text += " of " + bytesize.Format(size)
	// An archive is backed up, read and then replayed, so its bytes don't tell how long that takes.
	if slices.ContainsFunc(s.Volumes, isReplayed) {
		return text
	}
	if elapsed := now.Sub(p.pass.at); elapsed >= time.Second && done > p.pass.done && done < size {
		seconds := elapsed.Seconds() * float64(size-done) / float64(done-p.pass.done)
		const maxSeconds = 1e9 // the estimate for a stalled pass would overflow a Duration
		text += fmt.Sprintf(", %s left", time.Duration(min(max(seconds, 1), maxSeconds))*time.Second)
	}
	return text
}

// end prints the outcome of an operation that has ended, or returns it as an error.
func (p *volumeProgress) end(s *api.VolumeOperationStatus) error {
	op := operationOf(s)
	if p.json {
		PrintEvent(p.out, op.Outcome, s)
	} else if p.Width > 0 && p.step != "" {
		p.Block(p.step + "\n")
	}
	ids := cli.Texts(s.Volumes, (*api.Volume).GetId)
	what := strings.Join(slices.Compact(ids), ", ")
	if op.Outcome != api.OutcomeSucceeded {
		return cli.Exit(1, "orch: "+VolumeFailureText(s, what))
	}
	if p.json {
		return nil
	}
	text := volumeop.Of(op).Done.Fill(what, s.Source, s.Target)
	text += " in " + rounded(op.EndedAt.AsTime().Sub(op.StartedAt.AsTime()))
	if d := op.Stopped.AsDuration(); d > 0 {
		text += "; the tasks were stopped for " + rounded(d)
	}
	fmt.Fprintln(p.out, text+".")
	if op.Reason != "" { // a recovery has gone on without a task
		fmt.Fprintf(p.out, "Warning: the data is back, but a task has failed: %s\n", term.Line(op.Reason))
	}
	if volumeop.Of(op).Transfers {
		printLeftBehind(p.out, s)
	}
	for _, v := range s.Volumes {
		printLostWrites(p.out, v)
	}
	for _, v := range s.Volumes {
		for _, line := range ReplayResult(v) {
			fmt.Fprintln(p.out, line)
		}
	}
	return nil
}

// printLostWrites prints the period whose writes a restore has discarded. There is only such a period if tasks were
// using the volume, and if the data comes from its own backup or history.
func printLostWrites(out io.Writer, v *api.Volume) {
	op := v.Operation
	isOwnData := op.RunSubject == v.Id || op.Replay != nil
	if op.Kind != api.OperationRestore || op.StoppedAt == nil || !isOwnData {
		return
	}
	from := cmp.Or(op.Replay.GetReached(), op.TakenAt)
	until := v.ChosenAt // tasks write until they have stopped, and the commit follows that at once
	fmt.Fprintf(out, "%s has lost %s of writes: from %s until %s.\n", v.Id,
		span.Format(until.AsTime().Sub(from.AsTime()).Round(time.Second)), zonedTime(from), zonedTime(until))
}

// VolumeFailureText returns why an operation on some volumes failed or was cancelled, and where their data is now.
func VolumeFailureText(s *api.VolumeOperationStatus, what string) string {
	op := operationOf(s)
	text := fmt.Sprintf("the %s of %s failed", volumeop.Of(op).Noun, what)
	if op.Outcome == api.OutcomeCancelled {
		text = fmt.Sprintf("the %s of %s was cancelled", volumeop.Of(op).Noun, what)
	}
	if op.Reason != "" {
		text += ": " + term.Line(op.Reason)
	}
	v := s.Volumes[0]
	if op.Committed() && v.InTrash() { // an undelete has ended it
		return fmt.Sprintf("%s\nThe new copy is in the trash: `orch ps %s` shows the tasks.", text, v.Stack())
	}
	isNewCopy := v.NodeId == op.Target && v.Generation == op.Generation
	if isNewCopy && op.Committed() {
		return fmt.Sprintf("%s\nThe tasks use the new copy on %s: `orch ps %s` shows them.", text, s.Target, v.Stack())
	}
	if volumeop.Of(op).Restores {
		return text + "\nNo data was replaced."
	}
	return fmt.Sprintf("%s\nThe data stays on %s.", text, s.Volumes[0].NodeName)
}

// printLeftBehind prints what has become of the data on the source of a move.
func printLeftBehind(out io.Writer, s *api.VolumeOperationStatus) {
	trashed := false
	for _, v := range s.Volumes {
		if v.Kind == api.VolumeManaged {
			trashed = true
		} else {
			fmt.Fprintf(out, "The old copy of %s stays on %s; delete it there when you no longer need it.\n",
				v.Name(), s.Source)
		}
	}
	if trashed {
		fmt.Fprintf(out, "The old data on %s is in the trash: `orch volume ls --trash` lists it.\n", s.Source)
	}
}

// rounded returns a duration with as many digits as people care about.
func rounded(d time.Duration) string {
	if d >= time.Minute {
		return span.Format(d.Round(time.Second))
	}
	return d.Round(10 * time.Millisecond).String()
}
