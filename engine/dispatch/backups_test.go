package dispatch_test

import (
	"errors"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

func withTarget(t *testing.T) *rig {
	r := newCluster(t)
	r.d.Repository = func(t *api.BackupTarget, subject string) (*api.BackupRepository, error) {
		if t.Url == "/sealed" {
			return nil, errors.New("cannot decrypt it")
		}
		return &api.BackupRepository{Url: t.Url + "/" + subject}, nil
	}
	r.putTarget("/a")
	return r
}

func (r *rig) putTarget(url string) {
	r.do(&api.Command{Kind: &api.Command_PutBackupTarget{
		PutBackupTarget: &api.BackupTarget{Name: "offsite", Url: url, Sealed: []byte{1}},
	}})
}

func (r *rig) putRun(run *api.BackupRun) {
	r.Helper()
	change := &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}
	r.do(&api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: change}})
}

func (r *rig) startRun(id, node string) {
	r.Helper()
	r.putRun(&api.BackupRun{
		Subject: "web/data", Id: id, Kind: api.RunBackup, Target: "offsite", NodeId: node, Step: api.BackupRunning,
	})
}

func (r *rig) run(id string) *api.BackupRun { return r.store.View().BackupRun("web/data", id) }

func (r *rig) cancelRun(id string) {
	run := proto.CloneOf(r.run(id))
	run.Outcome = api.OutcomeCancelled
	r.putRun(run)
}

// backupOrders returns the next message, which must be orders for backups.
func (a *agent) backupOrders() []*api.BackupOrder {
	a.Helper()
	m := a.next()
	if m.GetBackups() == nil {
		a.Fatalf("something else came: %v", m)
	}
	return m.GetBackups().Orders
}

func (a *agent) worked(all ...*api.BackupWork) {
	a.send(&api.AgentMessage{Kind: &api.AgentMessage_Backups{Backups: &api.BackupReport{Work: all}}})
}

func TestOnlyTheNodeOfARunGetsOrdersForIt(t *testing.T) {
	r := withTarget(t)
	r.deploy(2)
	a, idle, old := r.keeper("n1", state.CommandSet), r.keeper("n2", state.CommandSet), r.keeper("n3", 10)
	for _, a := range []*agent{a, idle, old} {
		a.assignments()
	}
	r.startRun("old", "n3")
	r.startRun("r", "n1")
	if o := a.backupOrders(); len(o) != 1 || o[0].Run.Id != "r" || o[0].Repository.GetUrl() != "/a/web/data" {
		t.Errorf("got %v", o)
	}
	r.putTarget("/b")
	if o := a.backupOrders(); o[0].Repository.GetUrl() != "/b/web/data" {
		t.Errorf("after the target has changed: %v", o)
	}
	r.putTarget("/sealed")
	if o := a.backupOrders(); o[0].Error != "cannot decrypt it" {
		t.Errorf("without a repository: %v", o)
	}
	r.assign(1, "n2")
	r.assign(2, "n3")
	idle.assignments() // and no orders before them
	old.assignments()

	a.leave()
	r.cancelRun("r")
	a = r.keeper("n1", state.CommandSet)
	a.assignments()
	a.worked()
	if o := a.backupOrders(); len(o) != 0 {
		t.Errorf("after the run has ended: %v", o)
	}
}

func TestOnlyTheWorkThatARunWaitsForIsStored(t *testing.T) {
	r := withTarget(t)
	a := r.keeper("n1", state.CommandSet)
	r.keeper("n2", state.CommandSet)
	id, now := strings.Repeat("0a", 32), time.Now()
	work := func(run string) *api.BackupWork {
		r.startRun(run, "n1")
		return &api.BackupWork{Subject: "web/data", Run: run, Step: api.BackupRunning, Snapshot: id}
	}
	future, past, short, long := work("future"), work("past"), work("short"), work("long")
	future.TakenAt, past.TakenAt = timestamppb.New(now.Add(time.Hour)), timestamppb.New(now.Add(-time.Hour))
	short.Snapshot, long.Error = id[:8], "first"+strings.Repeat("é", 8<<10)+"last"
	ended, early := work("ended"), work("early")
	r.cancelRun("ended")
	early.Step = api.BackupCopy
	r.startRun("foreign", "n2")
	foreign := &api.BackupWork{Subject: "web/data", Run: "foreign", Step: api.BackupRunning, Snapshot: id}
	r.gate.refuseWork.Store(2)
	a.worked(ended, early, foreign, future, past, short, long)
	r.eventually("the work is stored", r.workedOn("long"))

	for _, run := range []string{"ended", "early", "foreign"} {
		if w := r.run(run).Work; w != nil {
			t.Errorf("%s: stored %v", run, w)
		}
	}
	for _, run := range []*api.BackupRun{r.run("future"), r.run("past")} {
		at := run.Work.GetTakenAt().AsTime()
		if run.Work.GetSnapshot() != id || at.Before(run.CreatedAt.AsTime()) || at.After(time.Now()) {
			t.Errorf("stored %v", run)
		}
	}
	if w := r.run("short").Work; w.GetError() == "" || w.Snapshot != "" {
		t.Errorf("stored %v", w)
	}
	if w := r.run("long").Work; len(w.Error) > 4<<10 || !utf8.ValidString(w.Error) || w.Snapshot != "" ||
		!strings.HasPrefix(w.Error, "first") || !strings.HasSuffix(w.Error, "last") {
		t.Errorf("stored %.100v", w)
	}

	long.Error = ""
	a.worked(long, work("later"))
	if r.eventually("more work is stored", r.workedOn("later")); r.run("long").Work.Error == "" {
		t.Error("a failure was replaced")
	}
}

func (r *rig) workedOn(id string) func() bool { return func() bool { return r.run(id).Worked() } }

func TestAnOlderAgentGetsNoRepositoryInARehearsal(t *testing.T) {
	r := withTarget(t)
	r.do(&api.Command{Kind: &api.Command_SetCluster{
		SetCluster: &api.SetCluster{Lineage: &api.Lineage{Rehearsal: true}},
	}})
	a := r.keeper("n1", 11)
	a.assignments()
	r.startRun("r", "n1")
	if o := a.backupOrders()[0]; o.Repository != nil || !strings.Contains(o.Error, "older orch") {
		t.Errorf("got %v", o)
	}
}
