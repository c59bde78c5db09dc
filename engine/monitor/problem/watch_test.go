package problem_test

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/monitor/problem"
	"orch/engine/monitor/webhook"
	"orch/engine/simulate"
	"orch/engine/state"
)

// leader has a Watch, and delivers the events as an engine does.
type leader struct {
	t       *testing.T
	watch   problem.Watch
	now     time.Time
	rows    map[string]*api.Problem
	history *event.Ring
	world   *simulate.World
	node    *api.Node
	read    map[string]uint64 // how far the events were read, by the stack of a webhook
}

func newLeader(t *testing.T) *leader {
	world := simulate.New()
	require.NoError(t, world.NodeUp(&api.Node{Id: "n1"}))
	return &leader{
		t: t, now: time.Unix(1e9, 0), rows: map[string]*api.Problem{}, history: event.NewRing(),
		world: world, node: world.State.View().Node("n1"), read: map[string]uint64{},
	}
}

func (l *leader) changeNode(change *api.SetNode) {
	old := l.node
	l.world.Now = l.now
	require.NoError(l.t, l.world.NodeSet("n1", change))
	l.node = l.world.State.View().Node("n1")
	l.commit(state.Delta{Before: old, After: l.node})
}

func (l *leader) commit(d state.Delta) {
	l.history.Add([]state.Change{{Index: 1, Time: l.now, Deltas: []state.Delta{d}}})
}

// finds lets a time pass in which each examination has the same findings.
func (l *leader) finds(d time.Duration, found ...problem.Finding) {
	history := func() []*api.Event {
		all, _, _ := l.history.Since(0)
		return all
	}
	for end := l.now.Add(d); l.now.Before(end); {
		l.now = l.now.Add(5 * time.Second)
		for _, row := range l.watch.Next(found, slices.Collect(maps.Values(l.rows)), history, l.now) {
			l.rows[row.Id] = row
			l.commit(state.Delta{After: row})
		}
	}
}

// setNode changes the status of n1, and returns its finding if it is down.
func (l *leader) setNode(status string, consequences ...problem.Finding) problem.Finding {
	l.now = l.now.Add(time.Second)
	l.changeNode(&api.SetNode{Status: status})
	f := problem.NodeDown(l.node, l.now)
	f.Consequences = consequences
	return f
}

// sent checks the messages that a default webhook for a stack, or for all, has got since the last call. Each has to
// contain the parts of a wanted text, which " … " separates.
func (l *leader) sent(stack string, want ...string) {
	l.t.Helper()
	var got []string
	events, next, _ := l.history.Since(l.read[stack])
	for _, e := range events {
		if webhook.Wants(&api.Webhook{Stack: stack, Declared: stack != ""}, e) {
			got = append(got, webhook.Text("", e))
		}
	}
	l.read[stack] = next
	require.Len(l.t, got, len(want))
	for i := range want {
		for part := range strings.SplitSeq(want[i], " … ") {
			require.Contains(l.t, got[i], part)
		}
	}
}

func finding(kind problem.Kind, id string, code problem.Code, severity problem.Severity) problem.Finding {
	s := problem.Subject{Kind: kind, ID: id}
	if kind != problem.KindNode {
		s.Stack, _, _ = strings.Cut(id, "/")
	}
	return problem.Finding{
		Code: code, Severity: severity, Subject: s, Problem: string(code), Fix: problem.Fix{Advice: "act"},
	}
}

var (
	webDown  = finding(problem.KindService, "shop/web", problem.CodeServiceUnready, problem.Critical)
	webFails = finding(problem.KindService, "shop/web", problem.CodeRequestsFailing, problem.Critical)
	dbDown   = finding(problem.KindService, "shop/db", problem.CodeServiceUnready, problem.Critical)
	blogDown = finding(problem.KindService, "blog/web", problem.CodeServiceUnready, problem.Critical)
)

func diskFull(node string) problem.Finding {
	return finding(problem.KindNode, node, problem.CodeDiskFull, problem.Warning)
}

func TestAProblemThatLastsIsToldOnceAndSoIsItsEnd(t *testing.T) {
	l := newLeader(t)
	l.finds(55*time.Second, webDown)
	l.finds(time.Hour)
	l.sent("")
	l.finds(70*time.Second, webDown)
	l.sent("", "shop/web: problem raised: service_unready. To fix it: act")
	l.finds(time.Hour, webFails) // the same outage
	l.watch = problem.Watch{}    // another leader
	l.finds(30 * time.Second)    // its nodes have yet to report
	l.finds(time.Hour, webFails)
	l.finds(55 * time.Second)
	l.sent("")
	l.finds(time.Minute)
	l.sent("", "shop/web: problem ended")
	l.watch = problem.Watch{}
	l.finds(time.Hour)
	l.sent("")
}

func TestANewLeaderEndsAProblem(t *testing.T) {
	l := newLeader(t)
	l.finds(2*time.Minute, webDown)
	l.watch = problem.Watch{}
	l.finds(70 * time.Second)
	l.sent("", "raised", "ended")
}

func TestFlapping(t *testing.T) {
	for _, c := range []struct {
		down, up time.Duration
		messages int // until it has been over for long
	}{
		{10 * time.Second, 10 * time.Second, 2}, {5 * time.Second, 50 * time.Second, 2},
		{40 * time.Second, 100 * time.Second, 2},
		{2 * time.Minute, 5 * time.Minute, 4}, // nothing shows that the first end isn't final
	} {
		l := newLeader(t)
		for range 50 {
			l.finds(c.down, webDown)
			l.finds(c.up)
		}
		l.finds(time.Hour)
		l.sent("", slices.Repeat([]string{"raised", "ended"}, c.messages/2)...)
	}
}

func TestAProblemThatGetsWorseIsToldAgain(t *testing.T) {
	l := newLeader(t)
	note := finding(problem.KindService, "shop/web", problem.CodeOutOfMemory, problem.Note)
	l.finds(2*time.Minute, note)
	l.finds(10*time.Second, note, webDown)
	l.finds(2*time.Minute, note)
	l.sent("", "raised: out_of_memory")
	l.finds(2*time.Minute, note, webDown)
	l.finds(2*time.Minute, note)
	l.finds(10 * time.Minute)
	l.sent("", "raised: service_unready", "ended")
}

func TestAFailingNetworkCheckDoesNotHideAnother(t *testing.T) {
	l := newLeader(t)
	failing := func(checks ...string) []problem.Finding {
		p := problem.Evidence{Info: &api.InfoResponse{Leader: "n1"}, Nodes: []*api.Node{l.node}}
		for _, what := range checks {
			p.Network = append(p.Network, &api.Finding{Node: "n1", What: what})
		}
		return slices.DeleteFunc(p.Examine(), func(f problem.Finding) bool {
			return f.Code != problem.CodeNetworkFailing
		})
	}
	l.finds(2*time.Minute, failing(api.CheckMesh)...)
	l.sent("", "raised … (mesh)")
	l.finds(2*time.Minute, failing(api.CheckMesh, api.CheckFirewall)...)
	l.sent("", "raised … (firewall)")
	l.finds(2*time.Minute, failing(api.CheckFirewall)...)
	l.sent("", "ended … (mesh)")
}

func TestProblemsThatBeginTogetherAreOneMessage(t *testing.T) {
	l := newLeader(t)
	all := []problem.Finding{diskFull("n1"), diskFull("n2"), dbDown, webFails, blogDown}
	l.finds(20*time.Second, dbDown)
	l.finds(time.Hour, all...)
	l.sent("", "node n1: problem raised … Also: node n2 … Also: service blog/web … Also: service shop/db … shop/web")
	l.finds(10*time.Second, webFails)
	l.finds(time.Hour)
	l.sent("", "node n1: problem ended … Also cleared: service shop/web")
	l.sent("blog", "blog/web: problem raised", "blog/web: problem ended")
	l.sent("shop", "shop/db: problem raised … Also: service shop/web", "shop/db: problem ended")
	events, _, _ := l.history.Since(0)
	for _, e := range events {
		if webhook.Wants(&api.Webhook{Stack: "blog", Declared: true, On: []string{"*"}}, e) {
			require.NotContains(t, e.Message, "shop", "a team hears only of its stacks")
		}
	}
}

func TestAClosedPortIsToldOnceAClientHasFailed(t *testing.T) {
	l := newLeader(t)
	closed := finding(problem.KindService, "shop/web", problem.CodeNotListening, problem.Note)
	closed.Planned = true
	l.finds(5*time.Minute, closed)
	l.sent("")
	l.finds(5*time.Second, finding(problem.KindService, "shop/web", problem.CodeNotListening, problem.Critical))
	l.sent("", "raised: not_listening")
	l.finds(time.Hour, closed)
	l.sent("")
}

func TestAMomentOfTroubleDoesNotDelayALaterEnd(t *testing.T) {
	l := newLeader(t)
	starting := finding(problem.KindService, "shop/web", problem.CodeServiceUnready, problem.Transient)
	for _, before := range []problem.Finding{webDown, starting, webFails} {
		l.finds(5*time.Second, before)
		l.finds(100 * time.Second)
		l.finds(2*time.Minute, webDown)
		l.finds(65 * time.Second)
		l.sent("", "raised", "ended")
	}
}

func TestAMessageNamesWhyTasksAreNotReady(t *testing.T) {
	l := newLeader(t)
	l.finds(time.Hour, webDown, finding(problem.KindService, "shop/web", problem.CodeOutOfMemory, problem.Note))
	l.sent("", "raised: out_of_memory; service_unready")
}

// A full disk keeps the entry waiting, so the leader has told the problem without it.
func TestAProblemThatIsStoredLateIsNotToldAgain(t *testing.T) {
	l := newLeader(t)
	row := &api.Problem{SubjectKind: "node", Subject: "n1", Code: "disk_full"}
	told := event.OfProblem(row)
	told.Time = timestamppb.New(l.now)
	l.history.Note(false, told)
	l.commit(state.Delta{After: row})
	l.sent("", "raised")
	l.commit(state.Delta{After: row})
	l.sent("", "raised")
}

func TestStacksHaveTheirOwnMessages(t *testing.T) {
	l := newLeader(t)
	l.finds(time.Hour, blogDown, webDown)
	l.sent("", "blog/web", "shop/web")
}

func TestANodeThatIsDownHasItsOwnEvents(t *testing.T) {
	l := newLeader(t)
	l.finds(time.Hour, l.setNode(api.NodeDown, dbDown), webFails)
	l.setNode(api.NodeUp)
	l.finds(20*time.Second, dbDown, webFails)
	l.finds(time.Hour)
	l.sent("", "node down", "node up")
	l.sent("shop", "shop/db: problem raised … Also: service shop/web", "shop/db: problem ended")

	l.finds(time.Hour, l.setNode(api.NodeDown, dbDown))
	l.setNode(api.NodeUp)
	l.finds(time.Hour, dbDown) // it outlasts its cause
	l.finds(time.Hour)
	l.sent("", "node down", "node up", "shop/db: problem raised", "shop/db: problem ended")
}

func TestAWebhookForProblemsAloneHearsOfANode(t *testing.T) {
	l := newLeader(t)
	l.finds(time.Hour, l.setNode(api.NodeDown, dbDown))
	events, _, _ := l.history.Since(0)
	events = slices.DeleteFunc(events, func(e *api.Event) bool {
		return !webhook.Wants(&api.Webhook{On: []string{"problem.*"}}, e)
	})
	require.Len(t, events, 1)
	require.Equal(t, "node_down", events[0].Code)
}

func TestANodeThatFlaps(t *testing.T) {
	for _, endsDown := range []bool{false, true} {
		l := newLeader(t)
		for range 20 {
			l.finds(70*time.Second, l.setNode(api.NodeDown))
			l.setNode(api.NodeUp)
			l.finds(20 * time.Second)
		}
		l.sent("", "node down", "node up", "node n1: problem raised")
		if endsDown {
			l.finds(time.Hour, l.setNode(api.NodeDown))
			l.sent("")
			l.setNode(api.NodeUp)
		}
		l.finds(time.Hour)
		l.sent("", "node n1: problem ended")
	}
}

func TestAPlannedRebootIsOnlyToldIfItLasts(t *testing.T) {
	l := newLeader(t)
	l.changeNode(&api.SetNode{Availability: api.NodeDrain, DrainStops: true})
	l.finds(10*time.Minute, l.setNode(api.NodeDown, dbDown))
	l.setNode(api.NodeUp)
	l.finds(30*time.Second, dbDown)
	l.finds(time.Hour)
	l.sent("")
	l.sent("shop")

	l.finds(20*time.Minute, l.setNode(api.NodeDown, dbDown))
	l.sent("", "node n1: problem raised")
	l.setNode(api.NodeUp)
	l.finds(time.Hour)
	l.sent("", "node n1: problem ended")
}

func TestAFailedReleaseHasItsOwnEvent(t *testing.T) {
	l := newLeader(t)
	l.commit(state.Delta{
		Before: &api.Release{Stack: "shop"}, After: &api.Release{Stack: "shop", Outcome: api.OutcomeFailed},
	})
	down := webDown
	failed := finding(problem.KindStack, "shop", problem.CodeReleaseFailed, problem.Critical)
	down.Consequences = []problem.Finding{failed}
	l.finds(time.Hour, down)
	l.sent("", "release failed")
	l.finds(time.Hour)
	l.sent("", "problem ended")
}

func TestMaintenanceIsNeverTold(t *testing.T) {
	l := newLeader(t)
	l.finds(time.Hour, finding(problem.KindService, "shop/web", problem.CodeInMaintenance, problem.Warning))
	l.sent("")
}

func TestAProblemThatWasNeverStoredDoesNotSilenceItsReturn(t *testing.T) {
	l := newLeader(t)
	row := &api.Problem{SubjectKind: "node", Subject: "n1", Code: "disk_full", Ended: true}
	told := event.OfProblem(row)
	told.Time = timestamppb.New(l.now)
	l.history.Note(false, told)
	l.finds(time.Hour)
	l.commit(state.Delta{After: row})
	l.sent("", "ended", "ended")
}

func TestAnEngineThatHasNotSeenAnAlarmSendsItsEnd(t *testing.T) {
	l := newLeader(t)
	l.setNode(api.NodeDown)
	l.changeNode(&api.SetNode{Availability: api.NodeDrain, DrainStops: true})
	l.history = event.NewRing()
	l.setNode(api.NodeUp)
	l.sent("", "node up")
}

func TestAnAlarmThatANodeHasCausedGetsItsOwnEnd(t *testing.T) {
	l := newLeader(t)
	down := l.setNode(api.NodeDown, dbDown)
	l.history.Note(false, &api.Event{
		Type: "service.wake_failed", Stack: "shop", Service: "db", Time: timestamppb.New(l.now),
	})
	l.finds(5*time.Minute, down)
	l.finds(5*time.Minute, problem.NodeDown(l.node, l.now)) // the service has moved
	l.sent("", "node down", "wake failed", "shop/db: problem ended")
}

func TestAnAlertEndsWithItsService(t *testing.T) {
	l := newLeader(t)
	l.commit(state.Delta{Before: &api.Service{Stack: "shop", Name: "web", Alerts: []*api.Alert{{Name: "slow"}}}})
	l.sent("", "shop/web: alert ended: slow")
}

func TestAnEndDoesNotPresentItsAlarmAsCurrent(t *testing.T) {
	l := newLeader(t)
	var disks []problem.Finding
	for _, node := range strings.Fields("a b c d e f g") {
		disks = append(disks, diskFull(node))
	}
	l.finds(time.Hour, disks...)
	l.sent("", "1 more, which `orch doctor` lists")
	l.finds(time.Hour)
	l.sent("", "the alarm is cleared. The finding was: … Also cleared: node b: … 1 more, which `orch events` lists")
}

// Only the problem has a code and a fix, and receivers match its end with it.
func TestAHaltedRolloutStillRaisesItsProblem(t *testing.T) {
	l := newLeader(t)
	l.commit(state.Delta{
		Before: &api.Rollout{ServiceId: "shop/web"},
		After:  &api.Rollout{ServiceId: "shop/web", Outcome: api.OutcomeNeedsOperator},
	})
	l.finds(2*time.Minute, finding(problem.KindService, "shop/web", problem.CodeServiceFailing, problem.Warning))
	l.finds(2 * time.Minute)
	for _, stack := range []string{"", "shop"} {
		l.sent(stack, "release needs operator", "problem raised: service_failing", "problem ended")
	}
}

func TestAnEndSaysThatItsStackWasRemovedOrStopped(t *testing.T) {
	running, stopped := &api.Stack{Name: "shop"}, &api.Stack{Name: "shop", Stopped: true}
	web := &api.Service{Id: "shop/web", Stack: "shop", Name: "web"}
	stop, start := state.Delta{Before: running, After: stopped}, state.Delta{Before: stopped, After: running}
	for name, c := range map[string]struct {
		changes []state.Delta
		want    string
	}{
		"recovered":       {},
		"stopped":         {[]state.Delta{stop}, ". Since then, the stack was stopped"},
		"restarted":       {[]state.Delta{stop, start}, ""},
		"removed":         {[]state.Delta{stop, {Before: stopped}}, ". Since then, the stack was removed"},
		"created again":   {[]state.Delta{stop, {Before: stopped}, {After: running}}, ""},
		"service removed": {[]state.Delta{{Before: web}}, ". Since then, the service was removed"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t)
			l.finds(time.Hour, webDown)
			for _, change := range c.changes {
				l.now = l.now.Add(time.Second)
				l.commit(change)
			}
			l.finds(time.Hour)
			events, _, _ := l.history.Since(0)
			end := events[len(events)-1]
			require.Equal(t, "the alarm is cleared. The finding was: service_unready"+c.want, end.Message)
		})
	}
}
