package problem

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// healthy returns a cluster in which nothing is wrong.
func healthy() *Evidence {
	now := time.Unix(1_000_000_000, 0)
	node := func(name, role string) *api.Node {
		return &api.Node{Id: name, Name: name, Role: role, Status: api.NodeUp, Facts: &api.NodeFacts{
			Version: "1", Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}, {Name: api.RuntimeProcess}},
			CertificateUntil: timestamppb.New(now.Add(72 * time.Hour)), CommandSet: api.CommandSet,
		}}
	}
	volume := func(id string) *api.VolumeStatus {
		row := &api.Volume{Id: id, NodeId: "a", Exists: true, Operation: &api.VolumeOperation{
			Kind: api.OperationMove, Outcome: api.OutcomeFailed, EndedAt: timestamppb.New(now.Add(-failureNotice)),
		}}
		return &api.VolumeStatus{Id: id, Node: "a", Slots: []string{"shop/db.1"}, Row: row}
	}
	return &Evidence{
		Now: now,
		Info: &api.InfoResponse{Leader: "a", Engines: []*api.EngineStatus{
			{Name: "a", State: api.EngineLeader}, {Name: "b", State: api.EngineVoter},
			{Name: "c", State: api.EngineVoter},
		}},
		Nodes: []*api.Node{node("a", api.RoleEngine), node("b", api.RoleEngine), node("c", api.RoleEngine),
			node("d", api.RoleAgent)},
		Unfit: map[string]string{},
		Stacks: []*api.StackStatus{{Stack: "shop", Converged: true, Services: []*api.ServiceStatus{
			{Name: "web", Runtime: api.RuntimeDocker, Converged: true, Want: 1, Ready: 1},
		}}},
		Routes: []*api.RouteStatus{
			{Host: "shop.test", Certificate: &api.CertificateStatus{State: api.CertificateValid}},
		},
		Webhooks: []*api.Webhook{{Name: "ops"}},
		Volumes:  []*api.VolumeStatus{volume("shop/data"), volume("shop/files")},
	}
}

func failRelease(p *Evidence, steps ...*api.ReleaseStep) {
	p.Stacks[0].Failed, p.Stacks[0].Outcome, p.Stacks[0].Reason = true, api.OutcomeFailed, "the image is missing"
	p.FailedReleases = map[string]*api.Release{"shop": {Outcome: api.OutcomeFailed, Steps: steps}}
}

func TestDoctorForgetsAFailedReleaseThatRunsNow(t *testing.T) {
	p := healthy()
	failRelease(p, &api.ReleaseStep{State: api.StepFailed})
	if all := p.Examine(); len(all) > 0 {
		t.Error(all)
	}
}

func TestADeletedBinaryIsANote(t *testing.T) {
	ev := healthy()
	ev.Nodes[1].Facts.Executable = "/usr/local/bin/orch"
	ev.Nodes[1].Facts.ExecutableMissing = true
	all := ev.Examine()
	require.Len(t, all, 1)
	require.Equal(t, CodeBinaryMissing, all[0].Code)
	require.Equal(t, Note, all[0].Severity)
	require.Contains(t, all[0].Problem, "its binary is gone: /usr/local/bin/orch")
}

func TestAnEngineThatIsCutOffDoesNotReportALostQuorum(t *testing.T) {
	ev := healthy()
	ev.Info.Leader, ev.Info.CutOff, ev.Info.Reason = "", true, "a leads the cluster"
	all := ev.Examine()
	require.Len(t, all, 1)
	require.Equal(t, CodeEngineCutOff, all[0].Code)
	require.Equal(t, "a leads the cluster", all[0].Problem)
	require.NotContains(t, all[0].Advice, "recover")
}

// Each fault is found once, and nothing else.
func TestDoctor(t *testing.T) {
	if all := healthy().Examine(); len(all) > 0 {
		t.Errorf("in a healthy cluster: %v", all)
	}
	for want, spoil := range map[string]func(*Evidence){
		"cluster: it has no leader: 2 of 3 are down": func(p *Evidence) {
			p.Info.Leader, p.Info.Reason = "", "2 of 3 are down"
		},
		"engine b: it can't be reached": func(p *Evidence) { p.Info.Engines[1].State = api.EngineUnreachable },
		"node d: it has been down": func(p *Evidence) {
			p.Nodes[3].Status, p.Nodes[3].Facts.Runtimes[0].Error = api.NodeDown, "old"
			p.Network = []*api.Finding{{Node: "d", What: api.CheckNode}, {Node: "a", Peer: "d", What: api.CheckRelay}}
		},
		"node a: the disk is full": func(p *Evidence) { p.Unfit["a"] = "the disk is full" },
		"node c: Docker can't be used": func(p *Evidence) {
			p.Nodes[2].Facts.Runtimes[0].Error = "permission denied"
		},
		"node c: it can't connect to containers: rootless": func(p *Evidence) {
			p.Nodes[2].Facts.Runtimes[0].Isolated = "rootless"
		},
		"node c: the disk of /var/lib/containerd is full or nearly full": func(p *Evidence) {
			p.Nodes[2].Facts.Runtimes[0].FullFolders = []string{"/var/lib/containerd"}
		},
		"node c: Podman is not supported": func(p *Evidence) {
			p.Nodes[2].Facts.Runtimes[0].Version = "Podman 4.3.1"
		},
		"published port 80: taken by nginx": func(p *Evidence) {
			p.Nodes[0].Facts.Plane = &api.PlaneFacts{Closed: []*api.ClosedPort{{Port: 80, Why: "taken by nginx"}}}
			p.Network = []*api.Finding{{Node: "a", What: api.CheckPorts}}
		},
		"node b: its certificate expires": func(p *Evidence) {
			p.Nodes[1].Facts.CertificateUntil = timestamppb.New(p.Now.Add(time.Hour))
		},
		"nodes: they run different versions of orch: 1 on a, b, c; 2 on d": func(p *Evidence) {
			p.Nodes[3].Facts.Version = "2"
		},
		"stack shop: web.1 isn't ready": func(p *Evidence) {
			p.Stacks[0].Failed, p.Stacks[0].Reason = true, "web.1 isn't ready"
			p.Stacks[0].Outcome = api.OutcomeRolledBack
			p.Stacks[0].Services[0] = &api.ServiceStatus{Name: "web", Ready: 1, Failed: true, Reason: "isn't ready"}
		},
		"service shop/web: it has no ready task: is being prepared": func(p *Evidence) {
			p.Stacks[0].Services[0] = &api.ServiceStatus{Name: "web", Want: 1, Reason: "is being prepared"}
		},
		"service shop/web: it has no ready task: exited with code 1": func(p *Evidence) {
			p.Stacks[0].Failed, p.Stacks[0].Outcome = true, api.OutcomeSucceeded
			p.Stacks[0].Services[0] = &api.ServiceStatus{
				Name: "web", Want: 1, Failed: true, Reason: "exited with code 1",
			}
		},
		"stack shop: the image is missing": func(p *Evidence) {
			failRelease(p, &api.ReleaseStep{State: api.StepFailed}, &api.ReleaseStep{})
		},
		"service shop/web: images differ": func(p *Evidence) { p.Stacks[0].Services[0].Warning = "images differ" },
		"service shop/web: service old/web also has port 8080": func(p *Evidence) {
			p.Stacks[0].Services[0].Conflicts = map[string]string{"old/web": "port 8080"}
		},
		"service shop/web: all of its 6 tasks run on node b": func(p *Evidence) {
			p.Stacks[0].Services[0].Want, p.Stacks[0].Services[0].OnlyNode = 6, "b"
			p.Stacks[0].Services[0].Ready = 6
		},
		"route shop.test: HTTPS fails, because its first certificate can't be issued: rate limit": func(p *Evidence) {
			p.Routes[0].Certificate = &api.CertificateStatus{State: api.CertificateFailing, Reason: "rate limit"}
		},
		"node b: a network check failed (overlay to a, and 1 more): no reply": func(p *Evidence) {
			p.Network = []*api.Finding{
				{Node: "b", Peer: "a", What: "overlay", Text: "no reply"}, {Node: "b", Peer: "c", What: "overlay"},
			}
		},
		"node a: a network check failed (links): its bridge is down": func(p *Evidence) {
			p.Network = []*api.Finding{
				{Node: "a", What: api.CheckLinks, Text: "its bridge is down"}, {Node: "b", Peer: "a", What: "overlay"},
			}
		},
		"cluster: its networks could not be checked: timeout": func(p *Evidence) {
			p.NetworkError = errors.New("timeout")
		},
		"node a: it is draining, but tasks stay there for volume shop/files": func(p *Evidence) {
			p.Nodes[0].Availability, p.Volumes[1].Asleep = api.NodeDrain, true
		},
		"service shop/web: it can't wake": func(p *Evidence) {
			web := p.Stacks[0].Services[0]
			web.Warning, web.NextStart = "it can't wake", &api.NextStart{Problem: "it can't wake", Advice: "make room"}
			p.Volumes[0].Asleep = true
		},
		"node b: it is draining, but sleeping services need it: shop/web": func(p *Evidence) {
			p.Nodes[1].Availability = api.NodeDrain
			web := p.Stacks[0].Services[0]
			web.Autoscale, web.NextStart = &api.AutoscaleSpec{}, &api.NextStart{Node: "b"}
		},
		"service shop/web: it has failed 22 of 52": func(p *Evidence) {
			p.RecentChecks = map[string][]*api.ServiceProblem{"shop": {
				{Service: "web", Code: api.SymptomRequestsFailing, Text: "it has failed 22 of 52", Advice: "roll back"},
			}}
		},
		"stack shop: it is stopped": func(p *Evidence) { p.Stacks[0].Stopped = true },
		"stack shop: web is asleep": func(p *Evidence) { p.Stacks[0].Services[0].State = api.ServiceAsleep },
		"webhook ops: 404":          func(p *Evidence) { p.Webhooks[0].Error = "404" },
		"volume shop/data: it is gone": func(p *Evidence) {
			p.Volumes[0].Problem, p.Volumes[0].Advice = "it is gone", "put it back"
		},
		"node a: it is draining, but tasks stay there for volume shop/data\n": func(p *Evidence) {
			p.Nodes[0].Availability = api.NodeDrain
			p.Undrained = []*api.Task{{SlotId: "shop/db.1", NodeId: "a"}, {SlotId: "shop/job.1", NodeId: "a", Run: 1}}
			p.Volumes[1].Slots = []string{"shop/job.1"}
		},
		"node a: its orch is too old to notice if data goes missing from volumes": func(p *Evidence) {
			p.Nodes[0].Facts.CommandSet, p.Nodes[1].Facts.CommandSet = 10, 10
		},
		"volume shop/data: its move is waiting: too long": func(p *Evidence) {
			op := &api.VolumeOperation{Id: "x", Kind: api.OperationMove, Wait: &api.Wait{Reason: "too long"}}
			p.Volumes[0].Row.Operation, p.Volumes[1].Row.Operation = op, op
		},
		"volume shop/data: its move failed": func(p *Evidence) {
			p.Volumes[0].Row.Operation.EndedAt = timestamppb.New(p.Now)
		},
	} {
		p := healthy()
		spoil(p)
		text := ""
		for _, f := range p.Examine() {
			text += fmt.Sprintf("%s: %s\n", f.About, f.Problem)
			if f.Advice == "" || f.Subject.Kind == "" {
				t.Errorf("%s: no advice or no subject", f.Problem)
			}
		}
		if strings.Count(text, "\n") != 1 || !strings.Contains(text, want) {
			t.Errorf("want only %q, got\n%s", want, text)
		}
	}
	p := healthy()
	p.Stacks[0].Services[0].Runtime = api.RuntimeProcess
	p.Nodes[2].Facts.Runtimes[0].Error = "no Docker"
	p.Nodes[2].Facts.Plane = &api.PlaneFacts{Error: "orch doesn't run as root there"}
	p.Network = []*api.Finding{{Node: "c", What: api.CheckNetworks}}
	if all := p.Examine(); len(all) > 0 {
		t.Errorf("a host needn't have Docker or root: %v", all)
	}
}
