package review_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/monitor/event"
	"orch/engine/monitor/review"
	"orch/engine/monitor/webhook"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// site is a service whose every request comes through another node.
type site struct {
	*simulate.World
	t        *testing.T
	reviewer review.Reviewer
	requests []request
	silent   []string // ids of nodes
	queries  int
	entries  int
}

type request struct {
	at      time.Time
	version string
	task    string
	outcome rune
}

func newSite(t *testing.T) *site { return newSiteIn(t, simtest.New()) }

func newSiteIn(t *testing.T, world *simulate.World) *site {
	s := &site{World: world, t: t}
	require.NoError(t, s.NodeUp(&api.Node{Id: "a"}))
	s.deploy("v1")
	return s
}

func (s *site) deploy(image string) {
	service := func(name, image string) *api.ServiceSpec {
		task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image}
		return &api.ServiceSpec{Name: name, Mode: api.ModeReplicated, Replicas: 1, Task: task}
	}
	web := service("web", image)
	web.Ports = []*api.PortSpec{{Target: 80, Publish: 80}}
	web.DependsOn = []*api.Dependency{{Service: "db", Condition: "ready"}}
	db := service("db", "db")
	db.Task.Liveness = &api.HealthCheck{Type: api.HealthTCP, Port: 5432} // so that it isn't replaced while unready
	_, err := s.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{db, web}}, "run")
	require.NoError(s.t, err)
	require.NoError(s.t, s.Advance(time.Minute))
}

func (s *site) web() *api.Service { return s.State.View().Service("app/web") }

// play has a word for every 10 seconds, and a letter for each request: served, Failed, Refused or Abandoned. A dash
// stands for no request.
func (s *site) play(script string) {
	for word := range strings.FieldsSeq(script) {
		s.receive(strings.Trim(word, "-"))
		s.wait(10 * time.Second)
	}
}

func (s *site) receive(outcomes string) {
	tasks := s.State.View().TasksOf("app/web")
	task := tasks[slices.IndexFunc(tasks, state.Serving)]
	for _, outcome := range outcomes {
		s.requests = append(s.requests, request{s.Now, task.Version, task.Id, outcome})
	}
}

func (s *site) wait(d time.Duration) {
	require.NoError(s.t, s.Advance(d))
	for _, c := range s.reviewer.Next(s.State.View(), s.Now, s.ask) {
		_, err := s.Propose(c)
		require.NoError(s.t, err)
		s.entries++
	}
}

func (s *site) ask(q *api.TrafficQuery) (counts []*api.TrafficCount, silent []string) {
	s.queries++
	for _, r := range s.requests {
		if r.version != q.Version {
			continue
		}
		second := map[rune]*api.TrafficSecond{
			's': {Served: 1}, 'F': {Failed: 1}, 'R': {Refused: 1}, 'A': {Abandoned: 1},
		}[r.outcome]
		second.AgeMs = s.Now.Sub(r.at).Milliseconds()
		task := &api.TaskTraffic{Task: r.task, Seconds: []*api.TrafficSecond{second}, LastFailure: "status 500"}
		counts = append(counts, &api.TrafficCount{Tasks: []*api.TaskTraffic{task}})
	}
	return append(counts, make([]*api.TrafficCount, len(s.requests)+1-len(counts))...), s.silent
}

func (s *site) isMarked(release uint64) bool {
	return state.RegressionOf(s.State.View().Release("app", release), "web") != nil
}

func (s *site) problems() []*api.ServiceProblem {
	return status.Service(s.State.View(), s.web(), s.Now).Problems
}

func times(n int, words string) string { return strings.Repeat(words+" ", n) }

func TestWhichReleasesAreMarked(t *testing.T) {
	healthy := times(30, "ssssssssss")
	recovered := "s " + times(30, "FFFFF") + times(20, "sssss")
	for name, c := range map[string]struct {
		old, current        string
		isMarked, isFailing bool
	}{
		"good":                        {healthy, times(20, "s"), false, false},
		"all fail":                    {healthy, times(10, "F"), true, true},
		"all fail at once":            {healthy, "FFFFFFFFFF", true, true},
		"the old one was idle":        {"", times(10, "F"), true, true},
		"all hang":                    {healthy, times(10, "A"), true, true},
		"one in ten":                  {healthy, times(30, "sssssssssF"), true, false},
		"it breaks after a while":     {healthy, times(10, "s") + times(20, "F"), true, true},
		"retries serve all":           {healthy, times(20, "RRs"), false, false},
		"a burst":                     {healthy, "s FFFFFFFFFFFFFFFFFFFF" + times(9, " -"), false, false},
		"two failures":                {healthy, "F F" + times(9, " -"), false, false},
		"it fails as its review ends": {healthy, times(48, "ss") + times(10, "FFFFFFFFFF"), true, true},
		"long polls":                  {times(20, "A A A s"), times(10, "A A A s"), false, false},
		"a broken URL":                {times(20, "F s s"), times(20, "F s s"), false, false},
		"the old one failed too":      {"s " + times(20, "F"), times(20, "F"), false, false},
		"all fail after an outage":    {recovered, times(10, "F"), true, true},
		"half fail after an outage":   {recovered, times(20, "Fs"), true, false},
		"it fails once it was tested": {healthy, times(61, "ss") + times(30, "F"), false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.play(c.old)
			s.deploy("v2")
			s.play(c.current)
			require.Equal(t, c.isMarked, s.isMarked(2))
			require.Equal(t, c.isFailing, len(s.problems()) > 0)
			require.Equal(t, c.isMarked, s.entries > 0)
		})
	}
}

func TestAnUntestedReleaseFailsHoursLater(t *testing.T) {
	s := newSite(t)
	s.deploy("v2")
	s.wait(5 * time.Hour)
	before := s.State.View().Release("app", 2)
	s.play(times(10, "F"))
	require.Equal(t, api.SymptomRequestsFailing, s.problems()[0].Code)

	s.reviewer = review.Reviewer{} // a new leader
	s.play("F F")
	require.Equal(t, 1, s.entries)
	s.play("s s s")
	require.Empty(t, s.problems())

	events := event.Describe(state.Delta{Before: before, After: s.State.View().Release("app", 2)})
	require.Len(t, events, 1)
	require.Regexp(t, "^release 2: the new version has failed .*status 500.*orch rollback app", events[0].Message)
	for _, cause := range []*api.Phrase{phrase.Refresh("web"), phrase.Update("web", "task.image")} {
		after := proto.CloneOf(s.State.View().Release("app", 2))
		after.Cause, after.CausePhrase = "", cause
		require.Contains(t, event.Describe(state.Delta{Before: before, After: after})[0].Fix, "orch rollback app")
	}
	program, chat := &api.Webhook{}, &api.Webhook{Format: api.FormatSlack}
	require.True(t, webhook.Wants(program, events[0]))
	raised := &api.Event{Type: api.ProblemRaised, Follows: events[0]}
	require.True(t, webhook.Wants(program, raised))
	require.False(t, webhook.Wants(chat, raised))
}

func TestOnlyTheDeploymentThatFailedIsMarked(t *testing.T) {
	s := newSite(t)
	s.deploy("v2")
	s.wait(time.Second)
	s.receive("FFFFFFFFFF")
	s.deploy("v1")
	s.play("s")
	require.True(t, s.isMarked(2), "although it was replaced before the next count")
	require.Nil(t, s.web().Failing)
	s.deploy("v2")
	s.wait(time.Minute)
	require.False(t, s.isMarked(4))
}

func TestTheProblemLastsAsLongAsTheVersion(t *testing.T) {
	s := newSite(t)
	s.deploy("v2")
	s.play(times(10, "F"))
	s.Break("v3", "it crashed", -1, -1)
	s.deploy("v3")
	s.wait(30 * time.Minute)
	require.Equal(t, api.OutcomeRolledBack, s.State.View().Release("app", 3).Outcome)
	require.NotEmpty(t, s.problems())
	s.deploy("v4")
	require.Empty(t, s.problems())
	s.wait(time.Second)
	require.Nil(t, s.web().Failing)
}

func TestADependencyThatIsDownExcusesTheRelease(t *testing.T) {
	s := newSite(t)
	s.deploy("v2")
	require.True(t, s.SetReady("app/db.1#1", false))
	s.play(times(10, "F"))
	require.True(t, s.SetReady("app/db.1#1", true))
	s.wait(time.Minute)
	require.Zero(t, s.entries)
	s.play(times(10, "F"))
	require.True(t, s.isMarked(2))
}

func TestAReviewEnds(t *testing.T) {
	for script, duration := range map[string]time.Duration{"s": 24 * time.Hour, times(20, "sssss"): 10 * time.Minute} {
		s := newSite(t)
		s.deploy("v2")
		s.play(script)
		s.wait(duration)
		s.queries = 0
		s.wait(time.Minute)
		require.Zero(t, s.queries)

		s.reviewer = review.Reviewer{} // a new leader
		s.play(times(20, "F"))
		require.Zero(t, s.entries)
	}
}

func TestADependencyGetsTimeToBeFoundDown(t *testing.T) {
	s := newSite(t)
	s.play(times(30, "ssssssssss"))
	s.deploy("v2")
	s.play("s " + times(4, "FFFFFFFFFF"))
	v := s.State.View()
	r := review.DeployedBy(v, s.web())
	found, mayMark := s.reviewer.Find(v, r, review.CountRequests(v, r, s.Now, s.ask))
	require.NotNil(t, found, "a deployment warns at once")
	require.False(t, mayMark)
	require.True(t, s.SetReady("app/db.1#1", false))
	s.play(times(10, "FFFFFFFFFF"))
	require.Zero(t, s.entries)
}

func TestASilentNodeExcusesStallsButNotErrors(t *testing.T) {
	s := newSite(t)
	s.deploy("v2")
	s.silent = []string{"a"}
	s.play(times(10, "A"))
	s.silent = nil
	s.wait(time.Minute)
	require.Zero(t, s.entries)

	s.silent = []string{"a"}
	s.play(times(10, "F"))
	require.True(t, s.isMarked(2))
	s.requests = nil // only the silent node knows of them
	s.wait(time.Minute)
	require.NotNil(t, s.web().Failing)
}

func TestNothingIsStoredUntilAllEnginesAreUpgraded(t *testing.T) {
	world := simulate.NewOlder(state.KeepsRegressions - 1)
	world.Strategy = simtest.New().Strategy
	s := newSiteIn(t, world)
	s.deploy("v2")
	s.play(times(10, "F"))
	require.Zero(t, s.queries)
	require.Zero(t, s.entries)
	require.NoError(t, s.Upgrade())
	s.play("F")
	require.True(t, s.isMarked(2))
}

func TestDefaultWebhooksSkipAMarkWhoseProblemWasRaised(t *testing.T) {
	s := newSite(t)
	s.deploy("v2")
	before := s.State.View().Release("app", 2)
	raise := &api.ChangeProblems{Problems: []*api.Problem{{
		Id: "p", Code: api.SymptomRequestsFailing, Subject: "app/web", BeganAt: timestamppb.New(s.Now),
	}}}
	_, err := s.Propose(&api.Command{Kind: &api.Command_ChangeProblems{ChangeProblems: raise}})
	require.NoError(t, err)
	s.play(times(10, "F"))
	events := event.Describe(state.Delta{Before: before, After: s.State.View().Release("app", 2)})
	require.Len(t, events, 1)
	require.False(t, webhook.Wants(&api.Webhook{}, events[0]))
	require.True(t, webhook.Wants(&api.Webhook{On: []string{api.ReleaseRegressed}}, events[0]))
}
