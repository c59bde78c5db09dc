package doctor

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// healthy returns a cluster in which nothing is wrong.
func healthy() *clusterStatus {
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
	return &clusterStatus{
		now: now,
		info: &api.InfoResponse{Leader: "a", Engines: []*api.EngineStatus{
			{Name: "a", State: api.EngineLeader}, {Name: "b", State: api.EngineVoter},
			{Name: "c", State: api.EngineVoter},
		}},
		nodes: []*api.Node{node("a", api.RoleEngine), node("b", api.RoleEngine), node("c", api.RoleEngine),
			node("d", api.RoleAgent)},
		unfit: map[string]string{},
		stacks: []*api.StackStatus{{Stack: "shop", Converged: true, Services: []*api.ServiceStatus{
			{Name: "web", Runtime: api.RuntimeDocker, Converged: true},
		}}},
		routes: []*api.RouteStatus{
			{Host: "shop.test", Certificate: &api.CertificateStatus{State: api.CertificateValid}},
		},
		webhooks: []*api.Webhook{{Name: "ops"}},
		volumes:  []*api.VolumeStatus{volume("shop/data"), volume("shop/files")},
	}
}

func failRelease(p *clusterStatus, steps ...*api.ReleaseStep) {
	p.stacks[0].Failed, p.stacks[0].Outcome, p.stacks[0].Reason = true, api.OutcomeFailed, "the image is missing"
	p.failedReleases = map[string]*api.Release{"shop": {Outcome: api.OutcomeFailed, Steps: steps}}
}

func TestDoctorForgetsAFailedReleaseThatRunsNow(t *testing.T) {
	p := healthy()
	failRelease(p, &api.ReleaseStep{State: api.StepFailed})
	if all := p.examine(); len(all) > 0 {
		t.Error(all)
	}
}

// Each fault is found once, and nothing else.
func TestDoctor(t *testing.T) {
	if all := healthy().examine(); len(all) > 0 {
		t.Errorf("in a healthy cluster: %v", all)
	}
	for want, spoil := range map[string]func(*clusterStatus){
		"cluster: it has no leader: 2 of 3 are down": func(p *clusterStatus) {
			p.info.Leader, p.info.Reason = "", "2 of 3 are down"
		},
		"engine b: it can't be reached": func(p *clusterStatus) { p.info.Engines[1].State = api.EngineUnreachable },
		"node d: it has been down": func(p *clusterStatus) {
			p.nodes[3].Status, p.nodes[3].Facts.Runtimes[0].Error = api.NodeDown, "old"
			p.network = []*api.Finding{{Node: "d", What: api.CheckNode}, {Node: "a", Peer: "d", What: api.CheckRelay}}
		},
		"node a: the disk is full": func(p *clusterStatus) { p.unfit["a"] = "the disk is full" },
		"node c: Docker can't be used": func(p *clusterStatus) {
			p.nodes[2].Facts.Runtimes[0].Error = "permission denied"
		},
		"node c: it can't connect to containers: rootless": func(p *clusterStatus) {
			p.nodes[2].Facts.Runtimes[0].Isolated = "rootless"
		},
		"node c: the disk of /var/lib/containerd is nearly full": func(p *clusterStatus) {
			p.nodes[2].Facts.Runtimes[0].FullFolders = []string{"/var/lib/containerd"}
		},
		"node c: Podman is not supported": func(p *clusterStatus) {
			p.nodes[2].Facts.Runtimes[0].Version = "Podman 4.3.1"
		},
		"published port 80: taken by nginx": func(p *clusterStatus) {
			p.nodes[0].Facts.Plane = &api.PlaneFacts{Closed: []*api.ClosedPort{{Port: 80, Why: "taken by nginx"}}}
			p.network = []*api.Finding{{Node: "a", What: api.CheckPorts}}
		},
		"node b: its certificate expires": func(p *clusterStatus) {
			p.nodes[1].Facts.CertificateUntil = timestamppb.New(p.now.Add(time.Hour))
		},
		"nodes: they run different versions of orch: 1 on a, b, c; 2 on d": func(p *clusterStatus) {
			p.nodes[3].Facts.Version = "2"
		},
		"stack shop: web.1 isn't ready": func(p *clusterStatus) {
			p.stacks[0].Failed, p.stacks[0].Reason = true, "web.1 isn't ready"
			p.stacks[0].Outcome = api.OutcomeRolledBack
			p.stacks[0].Services[0] = &api.ServiceStatus{Name: "web", Ready: 1, Failed: true, Reason: "isn't ready"}
		},
		"service shop/web: it has no ready task: is being prepared": func(p *clusterStatus) {
			p.stacks[0].Services[0] = &api.ServiceStatus{Name: "web", Want: 1, Reason: "is being prepared"}
		},
		"service shop/web: it has no ready task: exited with code 1": func(p *clusterStatus) {
			p.stacks[0].Failed, p.stacks[0].Outcome = true, api.OutcomeSucceeded
			p.stacks[0].Services[0] = &api.ServiceStatus{
				Name: "web", Want: 1, Failed: true, Reason: "exited with code 1",
			}
		},
		"stack shop: the image is missing": func(p *clusterStatus) {
			failRelease(p, &api.ReleaseStep{State: api.StepFailed}, &api.ReleaseStep{})
		},
		"service shop/web: images differ": func(p *clusterStatus) { p.stacks[0].Services[0].Warning = "images differ" },
		"service shop/web: service old/web also has port 8080": func(p *clusterStatus) {
			p.stacks[0].Services[0].Conflicts = map[string]string{"old/web": "port 8080"}
		},
		"service shop/web: all of its 6 tasks run on node b": func(p *clusterStatus) {
			p.stacks[0].Services[0].Want, p.stacks[0].Services[0].OnlyNode = 6, "b"
		},
		"route shop.test: its certificate can't be renewed: rate limit": func(p *clusterStatus) {
			p.routes[0].Certificate = &api.CertificateStatus{State: api.CertificateFailing, Reason: "rate limit"}
		},
		"node b: a network check failed (overlay to a, and 1 more): no reply": func(p *clusterStatus) {
			p.network = []*api.Finding{
				{Node: "b", Peer: "a", What: "overlay", Text: "no reply"}, {Node: "b", Peer: "c", What: "overlay"},
			}
		},
		"cluster: its networks could not be checked: timeout": func(p *clusterStatus) {
			p.networkError = errors.New("timeout")
		},
		"node a: it is draining, but tasks stay there for volume shop/files": func(p *clusterStatus) {
			p.nodes[0].Availability, p.volumes[1].Asleep = api.NodeDrain, true
		},
		"service shop/web: it can't wake": func(p *clusterStatus) {
			web := p.stacks[0].Services[0]
			web.Warning, web.NextStart = "it can't wake", &api.NextStart{Problem: "it can't wake", Advice: "make room"}
			p.volumes[0].Asleep = true
		},
		"webhook ops: 404": func(p *clusterStatus) { p.webhooks[0].Error = "404" },
		"volume shop/data: it is gone": func(p *clusterStatus) {
			p.volumes[0].Problem, p.volumes[0].Advice = "it is gone", "put it back"
		},
		"node a: it is draining, but tasks stay there for volume shop/data\n": func(p *clusterStatus) {
			p.nodes[0].Availability = api.NodeDrain
			p.undrained = []*api.Task{{SlotId: "shop/db.1", NodeId: "a"}, {SlotId: "shop/job.1", NodeId: "a", Run: 1}}
			p.volumes[1].Slots = []string{"shop/job.1"}
		},
		"node a: its orch is too old to notice if data goes missing from volumes": func(p *clusterStatus) {
			p.nodes[0].Facts.CommandSet, p.nodes[1].Facts.CommandSet = 10, 10
		},
		"volume shop/data: its move is waiting: too long": func(p *clusterStatus) {
			op := &api.VolumeOperation{Id: "x", Kind: api.OperationMove, Wait: &api.Wait{Reason: "too long"}}
			p.volumes[0].Row.Operation, p.volumes[1].Row.Operation = op, op
		},
		"volume shop/data: its move failed": func(p *clusterStatus) {
			p.volumes[0].Row.Operation.EndedAt = timestamppb.New(p.now)
		},
	} {
		p := healthy()
		spoil(p)
		text := ""
		for _, f := range p.examine() {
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
	p.stacks[0].Services[0].Runtime = api.RuntimeProcess
	p.nodes[2].Facts.Runtimes[0].Error = "no Docker"
	p.nodes[2].Facts.Plane = &api.PlaneFacts{Error: "orch doesn't run as root there"}
	p.network = []*api.Finding{{Node: "c", What: api.CheckNetworks}}
	if all := p.examine(); len(all) > 0 {
		t.Errorf("a host needn't have Docker or root: %v", all)
	}
}

func TestLargeClustersAreSampled(t *testing.T) {
	var nodes []*api.Node
	for i := range 200 {
		nodes = append(nodes, &api.Node{Name: fmt.Sprint(i), Status: api.NodeUp})
	}
	if some := sample(nodes[:maxCheckedNodes]); some != nil {
		t.Errorf("only %v check", some)
	}
	if got, want := strings.Join(sample(nodes), " "), "0 20 40 60 80 100 120 140 160 180"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
