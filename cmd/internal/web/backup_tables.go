package web

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"orch/builtins"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// backupRuns shows backups, and follows the runs that are in progress.
type backupRuns struct {
	client   clients.Cluster
	progress followed[api.BackupRunStatus]
}

// schedule returns the problems and the state of one subject.
func (b *backupRuns) schedule(
	ctx context.Context, cs *clusterState, all []*api.BackupStatus, q url.Values,
) []*tree.Element {
	return append(backupProblems(all), b.table(ctx, cs, all, q, oneSubject))
}

// backupsTable returns the backups of one subject, or nil if it has none.
func backupsTable(cs *clusterState, listed *api.ListBackupsResponse, q url.Values) *tree.Element {
	all := listed.GetBackups()
	if len(all) == 0 {
		return nil
	}
	t := table{Title: "Backups", Columns: []string{"Taken", "ID", "Size", "From", "Verification", ""}}
	return pagedTable(t, "backups", all, q, func(b *api.Backup) row {
		var buttons []offered
		if b.Subject != api.ClusterSubject {
			buttons = cs.offer(planButton("Restore…", "restore-volume", b.Subject, "restore", b.Id))
		}
		taken := cell{Text: dayAndSecond(b.TakenAt), Note: withOperator(ageOf(b.TakenAt), b.By)}
		if b.Discarded {
			taken.State = badge{"discarded", idle}
			taken.Note += "; this data has since been replaced"
		}
		return row{b.Id, []cell{
			taken,
			{Text: b.ShortID(), IsCode: true, Note: "target " + b.Target},
			{Text: sizeText(b.Size), Note: sizeText(b.Added) + " added"},
			{Links: nodeLinks(cs, cmp.Or(b.NodeName, "the leader")), Note: b.Copy}, backupCheckCell(b.Check),
			{Buttons: buttons},
		}}
	})
}

// backupScope is what the page around a table of backup statuses is about.
type backupScope int

const (
	allSubjects backupScope = iota
	oneSubject              // a volume, or the cluster's state
)

// table returns how well some subjects are protected: first those with a problem.
func (b *backupRuns) table(
	ctx context.Context, cs *clusterState, all []*api.BackupStatus, q url.Values, scope backupScope,
) *tree.Element {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b *api.BackupStatus) int {
		return trueFirst(hasBackupProblem(a), hasBackupProblem(b))
	})
	t := table{
		Columns: []string{"Data", "State", "Last good backup", "Last verified", ""},
		Empty: empty{
			Title: "Nothing is backed up", Code: "orch backup target add offsite s3:HOST/BUCKET",
			Text: "An admin adds a target. The cluster's state is backed up there, as is each volume that names it.",
		},
	}
	if scope == oneSubject {
		t.Title = "Backup schedule"
	}
	isVolumePage := scope == oneSubject && !q.Has(api.ClusterSubject)
	if isVolumePage {
		t.Empty = empty{
			Title: "This volume isn't backed up", Code: `volume("data", backup = backup("offsite", every = "1h"))`,
			Text: "Its data is on a single node. If orch manages the volume, its playbook can name a backup target:",
		}
	}
	return pagedTable(t, "subjects", all, q, func(s *api.BackupStatus) row {
		name := backupName(s)
		if scope == oneSubject {
			name.Address = "" // it would link to this page
		}
		last := cell{Text: ageOf(s.Last.GetTakenAt())}
		if s.Last != nil {
			last.Note = sizeText(s.Last.Size) + ", " + cli.Counted(int(s.Count), "backup") + " kept"
		}
		verified := cell{Text: ageOf(s.Verified.GetCheck().GetAt())}
		if s.Verified != nil {
			verified.Note = "a recovery takes about " + render.Elapsed(s.Verified.Check.GetTook())
		}
		buttons := cs.offer(backupButtons(s, all)...)
		return row{backupID(s), []cell{name, b.stateCell(ctx, s), last, verified, {Buttons: buttons}}}
	})
}

func backupID(s *api.BackupStatus) string {
	return url.PathEscape(s.Subject + ":" + s.Copy + ":" + s.Target + ":" + s.Node)
}

// backupName returns the subject of a status, with where and how often it is backed up.
func backupName(s *api.BackupStatus) cell {
	c := cell{
		Text: render.BackupSubject(s.Subject, s.Copy), Address: pathOf("volume", s.Subject), Note: "target " + s.Target,
	}
	if s.Subject == api.ClusterSubject {
		c.Text, c.Address = "The cluster's state", "/backups?"+api.ClusterSubject
	}
	if every := s.Spec.GetEvery(); every != nil {
		c.Note += ", every " + builtins.DurationText(every)
	}
	return c
}

// stateCell returns the state of a subject, with its run in progress, or else with what has gone wrong.
func (b *backupRuns) stateCell(ctx context.Context, s *api.BackupStatus) cell {
	c := cell{State: backupBadge(s), Note: s.Problem}
	i := slices.IndexFunc(s.Runs, (*api.BackupRun).Open)
	if i < 0 {
		if c.Note == "" && s.WaitsFor != "" {
			c.Note = "waiting: " + s.WaitsFor
		}
		for _, run := range s.Runs {
			if run.Outcome == api.OutcomeFailed && c.Note == "" {
				c.Note = render.BackupActivity(run) + " failed: " + run.Reason
			}
		}
		c.Note = cmp.Or(c.Note, s.Note)
		return c
	}
	run := s.Runs[i]
	open := clients.BindStream(b.client.WatchBackupRun, &api.WatchBackupRunRequest{Subject: run.Subject, Run: run.Id})
	work := b.progress.get(ctx, run.Id, open).GetProgress()
	done, size := work.GetDone(), work.GetSize()
	if size > 0 { // 0 means that the size is unknown
		done = min(done, size)
	}
	c.Bar = progressBar(done, size)
	if c.Bar == nil {
		c.Bar = &bar{IsProgress: true} // an empty bar shows that the run has started
	}
	c.Note = strings.TrimSuffix(render.BackupActivity(run)+": "+work.GetDoing(), ": ")
	return c
}

func backupCheckCell(c *api.BackupCheck) cell {
	switch {
	case c == nil:
		return cell{Note: "never verified"}
	case !c.Ok:
		why, _, _ := strings.Cut(c.Error, "\n")
		return cell{State: badge{"failed", bad}, Note: why}
	case c.Job == "":
		return cell{State: badge{"readable", good}, Note: "in " + render.Elapsed(c.Took) + "; no job has checked it"}
	}
	return cell{State: badge{"verified", good}, Note: "in " + render.Elapsed(c.Took) + ", by job " + c.Job}
}
