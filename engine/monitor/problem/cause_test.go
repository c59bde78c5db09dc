package problem

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
	"orch/engine/volume"
)

// withDeadNode returns a simulated cluster three hours after its engine c has died. That has a database with a volume
// and backups, a task of a global service, and a replica that fits nowhere else. fault happens while c is still up.
func withDeadNode(t *testing.T, fault func(*simulate.World)) *Evidence {
	w, p, hour := simulate.New(), healthy(), simulate.Duration(time.Hour)
	for _, id := range []string{"a", "b", "c"} {
		require.NoError(t, w.NodeUp(&api.Node{Id: id}))
	}
	require.NoError(t, w.AddTarget("offsite", time.Hour))
	task := func(image string, mounts ...*api.Mount) *api.TaskSpec {
		liveness := &api.HealthCheck{Type: api.HealthTCP, Port: 80} // so that unready tasks aren't replaced
		return &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image, Mounts: mounts, Liveness: liveness}
	}
	_, err := w.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{{
		Name: "db", Mode: api.ModeReplicated, Replicas: 1,
		Task:      task("db", &api.Mount{Type: "volume", Source: "data", Target: "/data"}),
		Placement: &api.Placement{Constraints: []string{"node.hostname == c"}},
	}, {
		Name: "log", Mode: api.ModeGlobal, Task: task("log"),
	}, {
		Name: "web", Mode: api.ModeReplicated, Replicas: 3, Task: task("web"), Placement: &api.Placement{MaxPerNode: 1},
	}}, Volumes: []*api.VolumeSpec{{Name: "data", Backup: &api.BackupSpec{
		Target: "offsite", Every: hour, Timeout: hour, Keep: &api.BackupKeep{Hourly: 24},
		Consistency: api.ConsistencyLive, Service: "db", MaxPause: simulate.Duration(time.Minute),
	}}}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	if fault != nil {
		fault(w)
	}
	require.NoError(t, w.Advance(70*time.Minute))
	require.NoError(t, w.NodeDown("c"))
	require.NoError(t, w.Advance(3*time.Hour))

	v := w.State.View()
	p.Now, p.Nodes, p.Info.Engines[2].State = w.Now, v.Nodes(), api.EngineUnreachable
	p.Stacks = []*api.StackStatus{phrase.Worded(verdict.NewJudge(v, w.Now).Stack("shop"))}
	p.Backups = backup.Statuses(v, w.Now, "shop")
	p.Network = []*api.Finding{{Node: "c", What: api.CheckNode}, {Node: "a", Peer: "c", What: api.CheckMesh}}
	row := v.Volumes()[0]
	d := volume.Diagnose(v, row)
	p.Volumes = []*api.VolumeStatus{
		{Id: row.Id, Node: row.NodeName, Row: row, Condition: d.Condition, Problem: d.Problem},
	}
	advice.On(v, w.Now).SetVolumeAdvice(p.Volumes[0])
	return p
}

func abouts(findings []Finding) (all []string) {
	for _, f := range findings {
		all = append(all, f.About)
	}
	return all
}

func TestADeadNodeIsOneFinding(t *testing.T) {
	p := withDeadNode(t, nil)
	p.Info.Autolock = true
	all := p.Examine()
	require.Equal(t, []string{"node c"}, abouts(all))
	require.Equal(t, Critical, all[0].Severity)
	of := all[0].Consequences
	require.Equal(t, []string{
		"service shop/db", "volume shop/data", "service shop/log", "service shop/web", "backup of shop/data",
		"engine c",
	}, abouts(of))
	require.Empty(t, of[1].Remedy, "its constraint rules out a recovery on another node")
	require.Contains(t, of[5].Advice, "orch cluster unlock")
}

func TestADeadNodeHidesNoOtherFault(t *testing.T) {
	for _, c := range []struct {
		about  string
		before func(*simulate.World)
		after  func(*Evidence)
	}{
		{about: "backup of shop/data", before: func(w *simulate.World) { w.TargetFault("offsite", "full") }},
		{about: "backup of shop/data", after: func(p *Evidence) { p.Backups[0].State = api.BackupRefuted }},
		{about: "service shop/log", before: func(w *simulate.World) { w.SetReady("shop/log.a#1", false) }},
		{about: "service shop/db", before: func(w *simulate.World) {
			w.Break("db", "no config", -1, -1)
			w.EndTask("shop/db.1#1", "no config")
		}},
		{about: "service shop/web", before: func(w *simulate.World) {
			for _, task := range w.State.View().TasksOf("shop/web") {
				w.SetReady(task.Id, task.NodeId == "c")
			}
		}},
		{about: "service shop/db", after: func(p *Evidence) { p.Stacks[0].Services[0].Warning = "an alert" }},
		{about: "volume shop/data", after: func(p *Evidence) { p.Volumes[0].Row = &api.Volume{Missing: true} }},
		{about: "engine c", after: func(p *Evidence) { p.Info.Engines[2].Damage = "torn" }},
		{about: "node a", after: func(p *Evidence) { p.Network[1].Peer = "b" }},
		{about: "route shop.test", after: func(p *Evidence) {
			p.Routes[0].Certificate.State = api.CertificateFailing
		}},
		{about: "stack shop", after: func(p *Evidence) {
			failRelease(p, &api.ReleaseStep{Service: "db", State: api.StepFailed})
			p.Stacks[0].Change = &api.ChangeVerdict{State: api.ChangeFailedMixed}
		}},
	} {
		p := withDeadNode(t, c.before)
		if c.after != nil {
			c.after(p)
		}
		require.ElementsMatch(t, []string{"node c", c.about}, abouts(p.Examine()))
	}
}

func TestADeadNodeExplainsAFailedMoveButNotAFailedRecovery(t *testing.T) {
	for kind, want := range map[string]int{api.OperationMove: 1, api.OperationRecover: 2} {
		p := withDeadNode(t, nil)
		p.Volumes[0].Row = &api.Volume{Operation: &api.VolumeOperation{
			Kind: kind, Source: "c", Target: "a", Outcome: api.OutcomeFailed, EndedAt: p.Nodes[2].StatusSince,
		}}
		require.Len(t, p.Examine(), want, kind)
	}
}

func TestAFindingIsAsSevereAsItsConsequence(t *testing.T) {
	p := healthy()
	p.Stacks[0].Services[0] = &api.ServiceStatus{Name: "web", Want: 2, Ready: 1, State: api.ServiceDegraded}
	require.Equal(t, Warning, p.Examine()[0].Severity)
	failRelease(p, &api.ReleaseStep{Service: "web", State: api.StepFailed})
	all := p.Examine()
	require.Equal(t, []string{"service shop/web"}, abouts(all))
	require.Equal(t, []string{"stack shop"}, abouts(all[0].Consequences))
	require.Equal(t, Critical, all[0].Severity)
}

func TestASlowServiceIsSaidToGetTraffic(t *testing.T) {
	p := withDeadNode(t, func(w *simulate.World) {
		w.SetSlow("shop/log.a#1")
		w.SetSlow("shop/log.b#1")
	})
	all := p.Examine()
	i := slices.Index(abouts(all), "service shop/log")
	require.Contains(t, all[i].Problem, "orch keeps sending traffic to the tasks whose checks only time out")
}
