package status_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

func running(t *testing.T) *simulate.World {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	svc := web(2)
	svc.Ports = nil
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	return w
}

// said returns the problems of the service, one on each line, and checks that its warning has the worst.
func said(t *testing.T, w *simulate.World) string {
	v := w.State.View()
	s, text := status.Service(v, v.Service("app/web"), w.Now), ""
	require.Equal(t, status.Symptom(s), s.Warning)
	for _, p := range s.Problems {
		text += map[bool]string{true: "note: "}[p.Note] + p.Text + " => " + p.Advice + "\n"
	}
	return text
}

func TestSymptoms(t *testing.T) {
	closed := func(task string, listening ...string) *api.Symptom {
		return &api.Symptom{Kind: api.SymptomNotListening, Task: "app/web." + task, Port: 80, Listening: listening}
	}
	silent := closed("1#1", "0.0.0.0:80")
	silent.Text = "connections to it time out"
	killed := func(n uint64) *api.Symptom {
		return &api.Symptom{Kind: api.SymptomOutOfMemory, Task: "app/web.1#1", Count: n}
	}
	failing := func(ago time.Duration) *api.Symptom {
		return &api.Symptom{
			Kind: api.SymptomRequestsFailing, Count: 95, Requests: 100, LastFailure: "it broke",
			LastFailureAt: timestamppb.New(simulate.Epoch.Add(time.Minute - ago)),
		}
	}
	slow := func(n uint64) *api.Symptom {
		return &api.Symptom{Kind: api.SymptomRequestsSlow, Count: n, Requests: n, Text: "were slow"}
	}
	unreliable := &api.Symptom{
		Kind: api.SymptomRequestsUnreliable, Count: 40, Requests: 90, Text: "have failed", LastFailure: "it broke",
	}
	failingAt := func(task string, ago time.Duration) *api.Symptom {
		symptom := failing(ago)
		symptom.Task = "app/web." + task
		return symptom
	}
	for name, c := range map[string]struct {
		symptoms []*api.Symptom
		want     string // its start, and after " … " a later part
	}{
		"no client has tried": {[]*api.Symptom{closed("1#1", "127.0.0.1:80"), closed("2#1", "127.0.0.1:80")},
			"note: port 80 is closed in web.1 and web.2 … 0.0.0.0 instead of 127.0.0.1"},
		"clients fail": {[]*api.Symptom{closed("1#1", "[::]:3000"), failing(0)},
			"port 80 is closed in web.1 … listens on [::]:3000 => declare the program's port"},
		"one replica fails": {[]*api.Symptom{failingAt("2#1", 0)},
			"95 of the last 100 requests to web.2 through a have failed, while requests to another task … " +
				"the task may be at fault, or may get the requests that would fail on any task, such as writes; read " +
				"`orch logs app/web.2 --since 5m`; if the fault is in the task, run `orch service restart app/web`"},
		"each replica fails": {[]*api.Symptom{failingAt("1#1", 0), failingAt("2#1", 0)},
			"190 of the last 200 requests to web.1 and web.2 through a have failed: it broke"},
		"the replica has a cause": {[]*api.Symptom{killed(1), failingAt("1#1", 0)}, "out of memory in web.1"},
		"another replica has one": {[]*api.Symptom{killed(1), failingAt("2#1", 0)},
			"note: out of memory in web.1 … \n95 of the last 100 requests to web.2"},
		"the replica is gone":        {[]*api.Symptom{failingAt("3#1", 0)}, ""},
		"the replica is ready again": {[]*api.Symptom{failingAt("2#1", time.Hour)}, ""},
		"it is slow to start":        {[]*api.Symptom{closed("1#1")}, "note: port 80 … health check"},
		"it times out":               {[]*api.Symptom{silent}, "note: port 80 doesn't respond in web.1 … firewall"},
		"errors":                     {[]*api.Symptom{failing(0)}, "95 of the last 100 requests through a … it broke"},
		"one kill":                   {[]*api.Symptom{killed(1)}, "note: out of memory in web.1 … 1 process,"},
		"many kills":                 {[]*api.Symptom{killed(3)}, "out of memory in web.1 … 3 processes"},
		"slow": {[]*api.Symptom{slow(12), slow(30)},
			"note: 30 of the last 30 requests through a were slow; 2 nodes … `orch top app`"},
		"some fail": {[]*api.Symptom{unreliable},
			"note: 40 of the last 90 requests through a have failed; the last failure: it broke … cause is unknown"},
		"slow and failing":          {[]*api.Symptom{slow(12), failing(0)}, "95 of the last 100 requests through a"},
		"its task is gone":          {[]*api.Symptom{closed("3#1")}, ""},
		"its tasks are new":         {[]*api.Symptom{failing(time.Hour)}, ""},
		"its version doesn't serve": {[]*api.Symptom{{Kind: api.SymptomRequestsFailing, Version: "old"}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := running(t)
			for _, y := range c.symptoms {
				if y.Service = "app/web"; y.Version == "" {
					y.Version = w.State.View().Service(y.Service).Version
				}
			}
			facts := proto.CloneOf(w.State.View().Node("a").Facts)
			facts.Symptoms = c.symptoms
			require.NoError(t, w.NodeSet("a", &api.SetNode{Facts: facts}))
			got := said(t, w)
			start, later, _ := strings.Cut(c.want, " … ")
			require.True(t, strings.HasPrefix(got, start) && strings.Contains(got, later), got)
			require.Equal(t, min(len(c.want), 1)+strings.Count(c.want, "\n"), strings.Count(got, "\n"), got)
			require.NoError(t, w.NodeDown("a"))
			require.Empty(t, said(t, w), "what a node has said before it went down is old")
		})
	}
}

func TestATaskThatServesButKeepsFailing(t *testing.T) {
	w := running(t)
	for i := range 3 {
		require.Empty(t, said(t, w))
		require.True(t, w.EndTask(fmt.Sprint("app/web.1#", i+1), "killed: out of memory"))
		require.NoError(t, w.Advance(time.Minute))
	}
	require.Regexp(t, "^note: web.1 has failed at least 3 times in 10m.*killed: out of memory", said(t, w))
	require.NoError(t, w.Advance(10*time.Minute))
	require.Empty(t, said(t, w))
}

func TestOnlyARecentDeploymentIsWorthARollback(t *testing.T) {
	w := running(t)
	advises := func() bool {
		v := w.State.View()
		return strings.Contains(status.FailureAdvice(v, v.Service("app/web"), w.Now), "orch rollback")
	}
	require.False(t, advises(), "the first release")
	for _, cause := range []string{"restart web", "run"} {
		svc := web(2)
		svc.Ports, svc.Task.Image = nil, "app:"+cause[:3]
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, cause)
		require.NoError(t, err)
		require.NoError(t, w.Advance(10*time.Minute))
		require.Equal(t, cause == "run", advises(), cause)
	}
	require.NoError(t, w.Advance(25*time.Hour))
	require.False(t, advises(), "an old release")
}

// An operator who sees requests fail often restarts or scales the service first.
func TestARollbackIsStillAdvisedAfterReleasesThatItGoesPast(t *testing.T) {
	w := running(t)
	release := func(cause *api.Phrase, svc *api.ServiceSpec) string {
		s := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{proto.CloneOf(svc)}}
		spec.Normalize(s)
		_, err := w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
			Release:     &api.Release{Stack: "app", Spec: s, CausePhrase: cause},
			Versions:    map[string]string{"web": spec.Version(s.Services[0].Task)},
			BaseRelease: w.State.View().Stack("app").Release,
		}}})
		require.NoError(t, err)
		require.NoError(t, w.Advance(10*time.Minute))
		v := w.State.View()
		return status.FailureAdvice(v, v.Service("app/web"), w.Now)
	}
	const rollback = "if release 2 is the cause, run `orch rollback app`"
	svc := web(2)
	svc.Ports, svc.Task.Image = nil, "app:bad"
	require.Contains(t, release(phrase.Run, svc), rollback)

	svc.Replicas = 3
	require.Contains(t, release(phrase.Scale(phrase.Replicas("web", 2, 3)), svc), rollback)
	require.Contains(t, release(phrase.RotateSecret("cert"), svc), rollback)
	svc.Task.Generation++
	require.Contains(t, release(phrase.Restart("web"), svc), rollback)

	// This deployment leaves web alone, so a rollback wouldn't change it.
	require.NotContains(t, release(phrase.Run, svc), "orch rollback")
}

func TestAProblemBeginsWithItsFirstSymptom(t *testing.T) {
	ofOldAgent := &api.Symptom{Kind: api.SymptomPaused}
	at := func(second int64) *api.Symptom {
		return &api.Symptom{Kind: api.SymptomPaused, Since: &timestamppb.Timestamp{Seconds: second}}
	}
	require.Nil(t, status.TaskProblem(&api.Service{}, ofOldAgent).Since)
	require.EqualValues(t, 5, status.TaskProblem(&api.Service{}, at(7), at(5), ofOldAgent, at(9)).Since.GetSeconds())
}
