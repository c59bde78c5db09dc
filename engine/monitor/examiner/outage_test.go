package examiner_test

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/monitor/webhook"
	"orch/engine/security/seal"
	"orch/internal/testneed"
	"orch/internal/testseed"
)

// play lets steps happen to node c, and returns the events. A step is a word that `do` knows, or a time that passes.
func play(t *testing.T, steps string) []*api.Event { return engineAfter(t, steps).events() }

// engineAfter is like play, and returns the engine, whose loop has ended.
func engineAfter(t *testing.T, steps string) (e *engine) {
	synctest.Test(t, func(t *testing.T) {
		const tick = 10 * time.Second
		e = start(t)
		e.after(0, func() { e.world.Now = time.Now() })
		var warnings event.Warnings
		for step := range strings.FieldsSeq(steps) {
			pause, err := time.ParseDuration(step)
			if err != nil {
				e.after(0, func() { require.NoError(t, e.do(step), step) })
			}
			for range pause / tick {
				e.after(tick, func() {
					require.NoError(t, e.world.Advance(tick))
					for _, warning := range warnings.Next(e.View(), time.Now()) {
						e.history.Note(false, warning)
					}
				})
			}
		}
	})
	return e
}

func (e *engine) do(step string) error {
	w := e.world
	switch step {
	case "engine": // one of three
		for _, name := range []string{"a", "b", "c"} {
			if err := w.NodeSet(name, &api.SetNode{Role: api.RoleEngine}); err != nil {
				return err
			}
		}
		return nil
	case "database":
		data := &api.Mount{Type: api.MountVolume, Source: "data", Target: "/data"}
		db := &api.ServiceSpec{
			Name: "db", Mode: api.ModeReplicated, Replicas: 1,
			Task:      &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "db", Mounts: []*api.Mount{data}},
			Placement: &api.Placement{Constraints: []string{"node.hostname == c"}},
		}
		volumes := []*api.VolumeSpec{{Name: "data"}}
		_, err := w.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{db}, Volumes: volumes}, "run")
		return err
	case "replicas": // one on each node
		web := &api.ServiceSpec{
			Name: "web", Mode: api.ModeReplicated, Replicas: 5,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web"},
		}
		_, err := w.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{web}}, "run")
		return err
	case "blog": // another team's stack
		_, err := w.Apply(&api.StackSpec{Name: "blog"}, "run")
		return err
	case "drain":
		return w.NodeSet("c", &api.SetNode{Availability: api.NodeDrain})
	case "drain-stop":
		return w.NodeSet("c", &api.SetNode{Availability: api.NodeDrain, DrainStops: true})
	case "activate":
		return w.NodeSet("c", &api.SetNode{Availability: api.NodeActive})
	case "down":
		return w.NodeDown("c")
	case "up":
		return w.NodeUp(&api.Node{Id: "c"})
	case "docker-down":
		return w.DockerStops("c")
	case "docker-up":
		return w.DockerReturns("c")
	case "remove":
		return w.NodeRemove("c")
	}
	return e.doToSite(step)
}

// sent returns the types of the events that a default webhook for a stack, or for all, gets.
func sent(events []*api.Event, stack string) (types []string) {
	for _, e := range events {
		if webhook.Wants(&api.Webhook{Stack: stack}, e) {
			types = append(types, e.Type)
		}
	}
	return types
}

func TestWhatWebhooksHearOfAnOutage(t *testing.T) {
	for _, c := range []struct{ steps, ofCluster, ofStack string }{
		// An outage is only planned after --stop, or if no task was left.
		{"database 1m drain 1m down 2m", "node.down", "problem.raised"},
		{"database 1m drain 1m docker-down 2m", "node.runtime_down", "problem.raised"},
		{"database 1m drain 1m docker-down 20s down", "node.runtime_down node.down", ""},
		{"database 1m engine drain 1m down 20s", "node.down quorum.at_risk", ""},
		{"database 1m down drain-stop 2m", "node.down", "problem.raised"},
		{"database 1m engine drain-stop 1m down 5m up activate 5m", "", ""},
		{"database 1m drain-stop 1m docker-down 5m docker-up activate 5m", "", ""},
		{"replicas 1m engine drain 2m down 5m up activate 5m", "", ""},
		{"replicas 1m drain down", "node.down", ""},
		{"drain 61m down", "node.down", ""},
		{"drain down 1m up activate 1m down", "node.down", ""},

		// Each alarm gets its end.
		{"engine down 20s up 3m down 20s up", "node.down quorum.at_risk node.up quorum.at_risk node.up", ""},
		{"down 20s up 3m down 20s up 5m", "node.down node.up", ""},
		{"down 20s up 3m down 2m up 2m", "node.down node.up problem.raised problem.ended", ""},
		{"down drain-stop 20s up", "node.down node.up", ""},
		{"down 20s remove 5m", "node.down node.removed", ""},
		{"docker-down 20s remove 5m", "node.runtime_down node.removed", ""},
		{"drain down 20s remove 5m", "", ""},
		{"remove 5m", "", ""},
	} {
		t.Run(c.steps, func(t *testing.T) {
			events := play(t, c.steps)
			require.Equal(t, c.ofCluster, strings.Join(sent(events, ""), " "))
			require.Equal(t, c.ofStack, strings.Join(sent(events, "shop"), " "))
		})
	}
}

func TestEveryAlarmGetsItsEnd(t *testing.T) {
	testneed.Time(t)
	ends := map[string]string{
		"node.down": "node.up", "quorum.at_risk": "node.up", "node.runtime_down": "node.runtime_up",
		api.ProblemRaised: api.ProblemEnded,
	}
	random := testseed.Rand(t)
	oneOf := func(words ...string) string { return words[random.IntN(len(words))] + " " }
	for range 30 {
		steps := oneOf("engine", "") + oneOf("database", "replicas") + "1m "
		for range 3 {
			what := strings.TrimSpace(oneOf("", "", "docker-"))
			for _, change := range []string{"down ", "up "} {
				steps += oneOf("", "", "", "drain", "drain-stop", "activate")
				steps += what + change + oneOf("10s", "40s", "2m", "11m")
			}
		}
		events := play(t, steps+"activate 20m")
		for _, stack := range []string{"", "shop"} {
			types := sent(events, stack)
			for i, alarm := range types {
				if end := ends[alarm]; end != "" && !slices.Contains(types[i:], end) {
					t.Fatalf("%s has no end in %v, after: %s", alarm, types, steps)
				}
			}
		}
	}
}

// receiver is the site of a webhook. It keeps the message of the last request.
type receiver struct{ Message, Text string }

func (site *receiver) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, json.NewDecoder(r.Body).Decode(site)
}

// deliverNewest sends a webhook the newest event that it wants, and returns the message that arrives.
func (e *engine) deliverNewest(t *testing.T, h *api.Webhook) string {
	key, err := seal.KeyOf(make([]byte, 32))
	require.NoError(t, err)
	h.Url, err = webhook.Seal(key, h.Name, "https://chat.test/")
	require.NoError(t, err)
	site := &receiver{}
	l := &webhook.Loop{Store: e, Key: key, Client: &http.Client{Transport: site}}
	for _, one := range slices.Backward(e.events()) {
		if webhook.Wants(h, one) {
			require.NoError(t, l.Send(t.Context(), h, one))
			return cmp.Or(site.Message, site.Text) // a chat only gets the latter
		}
	}
	t.Fatal("the webhook wants no event")
	return ""
}

func TestTheEndOfAnOutageOnlyQuotesThatTheNodeWasDrained(t *testing.T) {
	e := engineAfter(t, "database 1m drain-stop 1m down 20m up activate 5m")
	const want = `^the alarm is cleared\. The finding was: .*drained`
	require.Regexp(t, want, e.deliverNewest(t, &api.Webhook{}))
}

func TestAnAlarmAboutANodeNamesTheServicesThatNeedIt(t *testing.T) {
	for _, steps := range []string{
		"database 1m down",
		"database 1m down 5m",
		"database 1m docker-down",
		"database 1m drain 1m down",
		"database 1m drain-stop 1m down 20m",
		"database 1m down 20s up 3m down 2m",
	} {
		message := engineAfter(t, steps).deliverNewest(t, &api.Webhook{})
		require.Contains(t, message, "Services with no ready task outside node c: shop/db", steps)
	}
	for _, steps := range []string{"replicas 1m down", "database 1m down 20s up"} {
		message := engineAfter(t, steps).deliverNewest(t, &api.Webhook{On: []string{"node.down"}})
		require.NotContains(t, message, "Services", steps)
	}
}

func TestAnAlarmAboutANodeNamesNoServiceOfAnotherTeam(t *testing.T) {
	e := engineAfter(t, "blog database 1m down")
	on := []string{"node.down"}
	require.Contains(t, e.deliverNewest(t, &api.Webhook{Stack: "shop", Declared: true, On: on}), "shop/db")
	require.NotContains(t, e.deliverNewest(t, &api.Webhook{Stack: "blog", Declared: true, On: on}), "shop")
}
