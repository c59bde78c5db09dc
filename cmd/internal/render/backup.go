package render

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/bytesize"
	"orch/internal/span"
)

// BackupSubject returns a subject with its copy, if it has several.
func BackupSubject(subject, copy string) string {
	if copy == "" {
		return subject
	}
	return subject + " (" + copy + ")"
}

// Elapsed returns a measured duration with about three digits, or "" for nil.
func Elapsed(d *durationpb.Duration) string {
	switch took := d.AsDuration(); {
	case d == nil:
		return ""
	case took < time.Second:
		return took.Round(time.Millisecond).String()
	case took < time.Minute:
		return took.Round(100 * time.Millisecond).String()
	default:
		return span.Format(took.Round(time.Second))
	}
}

// BackupActivity returns what a run does: "backing up shop/data to offsite".
func BackupActivity(run *api.BackupRun) string {
	subject, node := BackupSubject(run.Subject, run.Copy), cmp.Or(run.NodeName, "the leader")
	if run.Subject == api.ClusterSubject {
		subject = "the cluster's state"
	}
	switch run.Kind {
	case api.RunBackup:
		return fmt.Sprintf("backing up %s to %s", subject, run.Target)
	case api.RunVerify:
		return fmt.Sprintf("verifying backup %s of %s on %s", run.Backup.ShortID(), subject, node)
	case api.RunRestore:
		if run.Replay != nil {
			return fmt.Sprintf("replaying %s on %s", subject, node)
		}
		return fmt.Sprintf("restoring backup %s of %s on %s", run.Backup.ShortID(), subject, node)
	case api.RunForget:
		return fmt.Sprintf("deleting old backups of %s from %s", subject, run.Target)
	default:
		return fmt.Sprintf("taking a snapshot of %s on %s", subject, node)
	}
}

// FollowBackupRuns prints the progress of runs until they have ended, also across a change of leader. It returns an
// error unless all succeed. An interrupt leaves them running. output is text or json.
func FollowBackupRuns(cmd *cobra.Command, client clients.Cluster, runs []*api.BackupRun, output string) error {
	out, failed := cmd.OutOrStdout(), false
	for _, run := range runs {
		p := &backupProgress{Painter: term.NewPainter(out), out: out, json: output == "json"}
		last, err := p.follow(cmd.Context(), client, run)
		if cmd.Context().Err() != nil {
			return cli.Exit(1, "orch: stopped waiting: "+runContinues(run))
		} else if err != nil {
			return cli.Exit(1, fmt.Sprintf("orch: %s\nStopped waiting: %s", clients.Explain(err), runContinues(run)))
		}
		// A backup only lists the snapshots that remain in its repository if it has found some to be missing.
		hasLostBackups := len(last.Run.Work.GetRemaining()) > 0
		if hasLostBackups {
			fmt.Fprintf(term.To(cmd.ErrOrStderr()), "Warning: target %s has lost earlier backups of %s; "+
				"`orch backup ls %[2]s` lists those that are left.\n", run.Target, run.Subject)
		}
		if text := phrase.Damage(last.Run); text != "" {
			fmt.Fprintf(term.To(cmd.ErrOrStderr()), "Warning: %s.\n", text)
			failed = failed || api.HasCorruptData(last.Run.Work.Damage.Corrupt)
		}
		if problem := p.end(last); problem != "" {
			fmt.Fprintln(term.To(cmd.ErrOrStderr()), "orch: "+problem)
			failed = true
		}
	}
	if failed {
		return cli.Exit(1, "")
	}
	return nil
}

func runContinues(run *api.BackupRun) string {
	return fmt.Sprintf("the cluster continues %s; `orch backup ls` shows the result, and `orch backup cancel %s` "+
		"cancels it", BackupActivity(run), run.Subject)
}

// backupProgress prints the progress of one run. A terminal shows it in place; elsewhere it is printed now and then.
type backupProgress struct {
	*term.Painter
	out  io.Writer
	json bool

	doing     string // as it was printed last
	printedAt time.Time
}

// follow prints the statuses of a run, and returns the last one.
func (p *backupProgress) follow(
	ctx context.Context, client clients.Cluster, run *api.BackupRun,
) (*api.BackupRunStatus, error) {
	if !p.json {
		activity := BackupActivity(run)
		fmt.Fprintf(p.out, "%s%s\n", strings.ToUpper(activity[:1]), activity[1:])
	}
	open := clients.BindStream(client.WatchBackupRun, &api.WatchBackupRunRequest{Subject: run.Subject, Run: run.Id})
	return wait.Until(ctx, wait.Config[*api.BackupRunStatus]{
		Source: wait.Stream(open),
		Goal:   hasBackupRunEnded,
		Show: func(s *api.BackupRunStatus) {
			if !hasBackupRunEnded(s) { // end prints the last status
				p.status(s, time.Now())
			}
		},
	})
}

func hasBackupRunEnded(s *api.BackupRunStatus) bool {
	return s.Run != nil && !s.Run.Open() && !s.Recording
}

// status prints what is new in the status of a run in progress.
func (p *backupProgress) status(s *api.BackupRunStatus, now time.Time) {
	doing, bytes := s.Progress.GetDoing(), ""
	if s.Recording {
		doing = "backing up the cluster's state, which lists this backup"
	} else if w := s.Progress; w.GetSize() > 0 {
		bytes = fmt.Sprintf(": %s of %s", bytesize.Format(min(w.Done, w.Size)), bytesize.Format(w.Size))
	} else if w.GetDone() > 0 {
		bytes = ": " + bytesize.Format(w.Done)
	}
	if p.json {
		PrintEvent(p.out, "status", s)
		return
	}
	if doing == "" {
		return // no progress was reported yet
	}
	line := "  " + term.Line(doing) + bytes + "\n"
	switch {
	case p.Width > 0:
		p.Block(line)
	case doing != p.doing || now.Sub(p.printedAt) >= bytesInterval:
		fmt.Fprint(p.out, line)
		p.doing, p.printedAt = doing, now
	}
}

// end prints the result of a run, and returns what went wrong, or "".
func (p *backupProgress) end(s *api.BackupRunStatus) (problem string) {
	if p.json {
		PrintEvent(p.out, s.Run.Outcome, s)
		return runProblem(s)
	}
	if p.Width > 0 {
		p.Block("") // erases the line of progress
	}
	if s.Run.Outcome == api.OutcomeSucceeded {
		p.printSuccess(s.Run, s.Backup)
	}
	return runProblem(s)
}

// printSuccess prints the result of a run that has created or verified backup b.
func (p *backupProgress) printSuccess(run *api.BackupRun, b *api.Backup) {
	switch {
	case run.Kind == api.RunVerify && b.GetCheck().GetJob() != "":
		fmt.Fprintf(p.out, "Backup %s is good: it was restored, and job %s passed. A recovery takes about %s.\n",
			run.Backup.ShortID(), b.Check.Job, Elapsed(b.Check.Took))
	case run.Kind == api.RunVerify:
		fmt.Fprintf(p.out, "Backup %s was restored in %s. No job has checked its content.\n",
			run.Backup.ShortID(), Elapsed(run.Work.GetTook()))
	case api.HasCorruptData(b.GetCorrupt()):
		fmt.Fprintf(p.out, "Backup %s was saved, but its restore may fail.\n", b.ShortID())
	default:
		paused := ""
		if b.GetPaused().AsDuration() > 0 {
			paused = ", with a pause of " + Elapsed(b.Paused)
		}
		fmt.Fprintf(p.out, "Backup %s is complete: %s of data, %s added to the target, in %s%s.\n", b.ShortID(),
			bytesize.Format(b.GetSize()), bytesize.Format(b.GetAdded()), Elapsed(b.GetTook()), paused)
	}
}

// runProblem returns what went wrong in a run that has ended, or "".
func runProblem(s *api.BackupRunStatus) string {
	run := s.Run
	switch {
	case run.Outcome == api.OutcomeCancelled:
		return BackupActivity(run) + " was cancelled"
	case run.Outcome != api.OutcomeSucceeded:
		return BackupActivity(run) + " has failed: " + run.Reason
	case s.Warning != "":
		return "a restore of the whole cluster would not find this backup yet: " + s.Warning
	}
	return ""
}
