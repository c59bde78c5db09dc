package examiner_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
)

// doToSite takes the steps that concern a site, in which web depends on api, and api on db, which is on node c.
func (e *engine) doToSite(step string) error {
	w := e.world
	verb, name, _ := strings.Cut(step, ":")
	switch verb {
	case "site": // with the image of web
		return e.deploySite(name)
	case "slow": // by slot
		w.Fate = func(t *api.Task) simulate.Fate { return simulate.Fate{NeverReady: t.SlotId == "shop/"+name} }
	case "start": // how long it takes
		d, err := time.ParseDuration(name)
		w.Fate = func(*api.Task) simulate.Fate { return simulate.Fate{Start: d} }
		return err
	case "crash":
		w.Break(name, "it broke", -1, -1)
		for _, t := range w.State.View().TasksOf("shop/" + name) {
			if state.Ready(t) {
				w.EndTask(t.Id, "it broke")
			}
		}
	case "errors":
		symptom := &api.Symptom{
			Kind: api.SymptomRequestsFailing, Service: "shop/web", Version: w.State.View().Service("shop/web").Version,
			Count: 9, Requests: 9, LastFailure: "status 500", LastFailureAt: timestamppb.New(w.Now),
		}
		facts := proto.CloneOf(w.State.View().Node("a").Facts)
		facts.Symptoms = []*api.Symptom{symptom}
		return w.NodeSet("a", &api.SetNode{Facts: facts})
	default:
		panic("unknown step " + step)
	}
	return nil
}

func (e *engine) deploySite(image string) error {
	service := func(name, node string, needs ...string) *api.ServiceSpec {
		s := &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1,
			Task:      &api.TaskSpec{Runtime: api.RuntimeDocker, Image: name},
			Placement: &api.Placement{Constraints: []string{"node.hostname == " + node}},
		}
		for _, other := range needs {
			s.DependsOn = append(s.DependsOn, &api.Dependency{Service: other, Condition: api.ConditionReady})
		}
		return s
	}
	web := service("web", "a", "api")
	web.Replicas = 2
	web.Task.Image = image
	web.Update = &api.RolloutPolicy{Order: api.OrderStartFirst}
	if image == "unplaceable" {
		web.Placement.Constraints = []string{"node.hostname == nowhere"}
	}
	services := []*api.ServiceSpec{service("db", "c"), service("api", "b", "db"), web}
	_, err := e.world.Apply(&api.StackSpec{Name: "shop", Services: services}, "run")
	return err
}

func TestDoctorAndWebhooksFollowTheVerdict(t *testing.T) {
	const updated = "site:old 2m site:web 2m "
	const raised = api.ProblemRaised
	for _, c := range []struct{ steps, findings, ofCluster, ofStack string }{
		{updated, "", "", ""},
		{updated + "drain-stop 1m crash:api errors 5m", "critical node_stopped c;", "", ""},
		{updated + "drain-stop 1m crash:api errors 40m", "critical node_stopped c;", raised, raised},
		{updated + "drain-stop 1m errors 5m", "critical node_stopped c;", "", ""}, // api still looks healthy
		{updated + "down 10s crash:api 3m crash:web 20m", "critical node_down c;", "node.down", raised},
		{updated + "crash:db 3m crash:api 3m errors 20m", "critical service_unready shop/db;", raised, raised},
		{updated + "site:unplaceable 20s", "note change_blocked shop;", "", ""},
		{updated + "site:unplaceable 3m", "warning change_blocked shop;", "", ""},
		{"slow:web.2 site:web 3m", "note stack_changing shop;", "", ""},
		{"slow:web.2 site:web 20m", "warning service_unready shop/web;note stack_changing shop;", "", ""},
		{
			"slow:api.1 site:web 4m",
			"transient service_unready shop/api;note stack_changing shop;", "", "",
		},
	} {
		t.Run(c.steps, func(t *testing.T) {
			e := engineAfter(t, c.steps)
			v, now := e.View(), e.world.Now
			evidence := problem.Evidence{
				Now: now, Info: &api.InfoResponse{Leader: "a"}, Nodes: v.Nodes(),
				Stacks: []*api.StackStatus{phrase.Worded(verdict.NewJudge(v, now).Stack("shop"))},
			}
			findings := ""
			for _, f := range evidence.Examine() {
				findings += fmt.Sprintf("%s %s %s;", f.Severity, f.Code, f.Subject.ID)
				for _, one := range append(f.Consequences, f) {
					t.Logf("%s: %s => %s", one.About, one.Problem, one.Advice)
					require.NotContains(t, one.Advice, "rollback")
				}
			}
			require.Equal(t, c.findings, findings)
			require.Equal(t, strings.Contains(c.steps, "errors"), len(evidence.Stacks[0].Services[2].Problems) > 0)
			require.Equal(t, c.ofCluster, strings.Join(sent(e.events(), ""), " "))
			require.Equal(t, c.ofStack, strings.Join(sent(e.events(), "shop"), " "))
		})
	}
}

func TestADeadEngineIsOneMessageOnlyInAChat(t *testing.T) {
	e := engineAfter(t, "engine down 20s")
	require.Equal(t, []string{"node.down", "quorum.at_risk"}, sent(e.events(), ""))
	require.Regexp(t, "heartbeats.*2 of 3 engines are up", e.deliverNewest(t, &api.Webhook{Format: api.FormatSlack}))
}
