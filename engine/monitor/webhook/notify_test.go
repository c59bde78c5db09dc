package webhook_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop/looptest"
	"orch/engine/monitor/webhook"
	"orch/engine/security/seal"
	"orch/engine/spec"
	"orch/engine/state"
)

// cluster is a store whose commands are applied at once, with a history of events.
type cluster struct {
	*state.State
	mu     sync.Mutex
	index  uint64
	events []*api.Event
	news   chan struct{}
}

func (c *cluster) Propose(_ context.Context, command *api.Command) (state.Result, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index++
	command.Version = state.CommandSet
	r := c.Apply(c.index, command)
	return r, r.Err
}

func (c *cluster) happens(kind, message string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.index++
	c.events = append(c.events, &api.Event{
		Time: timestamppb.Now(), Type: kind, Stack: "shop", Message: message, Index: c.index,
	})
	close(c.news)
	c.news = make(chan struct{})
}

func (c *cluster) since(from uint64) ([]*api.Event, uint64, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.events[from:], uint64(len(c.events)), c.news
}

// site is what a webhook's URL leads to.
type site struct {
	mu     sync.Mutex
	status int
	got    []string
}

// answers sets the status of the next responses; 0: nobody answers.
func (s *site) answers(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
}

func (s *site) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.URL.String() != "https://chat.test/token" {
		return nil, errors.New("wrong URL")
	}
	if s.status == 0 {
		return nil, errors.New("no route to host")
	}
	text, _ := io.ReadAll(r.Body)
	if s.status == http.StatusOK {
		var m struct{ Text string }
		_ = json.Unmarshal(text, &m)
		s.got = append(s.got, m.Text)
	}
	return &http.Response{StatusCode: s.status, Body: io.NopCloser(strings.NewReader("sorry"))}, nil
}

// Each wanted event arrives in order, also if the site is away for a while and the leader changes.
func TestEventsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key, err := seal.KeyOf(make([]byte, 32))
		if err != nil {
			t.Fatal(err)
		}
		c := &cluster{State: state.New(), news: make(chan struct{})}
		release := &api.Release{Stack: "shop", Spec: &api.StackSpec{Name: "shop"}}
		put := &api.Command_PutRelease{PutRelease: &api.PutRelease{Release: release}}
		if _, err := c.Propose(t.Context(), &api.Command{Kind: put}); err != nil {
			t.Fatal(err)
		}
		s := &site{status: http.StatusOK}
		lead := func() (stop func()) {
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan struct{})
			l := &webhook.Loop{
				Store: c, Since: c.since, Key: key, Client: &http.Client{Transport: s},
				Logger: slog.New(slog.DiscardHandler),
			}
			go func() { looptest.New(c.State).Lead(ctx, l.Run); close(ended) }()
			return func() { cancel(); <-ended }
		}
		pass := func(d time.Duration) { time.Sleep(d); synctest.Wait() }
		c.happens("release.failed", "before the webhook")
		url, err := webhook.Seal(key, "ops", "https://chat.test/token")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Propose(t.Context(), &api.Command{Kind: &api.Command_PutWebhook{PutWebhook: &api.Webhook{
			Name: "ops", Url: url, Format: api.FormatJSON,
		}}}); err != nil {
			t.Fatal(err)
		}
		stop := lead()
		pass(time.Second)
		c.happens("release.failed", "one")
		c.index-- // the same entry has caused the next event, which must not keep the first from counting as sent
		c.happens("task.running", "nobody cares")
		pass(time.Second)
		s.answers(0)
		c.happens("node.down", "two")
		c.happens("job.failed", "three")
		pass(10 * time.Second)
		if h := c.View().Webhook("ops"); h.Error != "no route to host" {
			t.Errorf("while nobody answers, the error is %q", h.Error)
		}
		stop()
		stop = lead()
		pass(10 * time.Second)
		s.answers(http.StatusServiceUnavailable)
		pass(10 * time.Minute)
		s.answers(http.StatusOK)
		pass(10 * time.Minute)
		s.answers(http.StatusNotFound)
		c.happens("node.up", "refused")
		pass(time.Minute)
		if h := c.View().Webhook("ops"); !strings.Contains(h.Error, "refused: 404 Not Found: sorry") {
			t.Errorf("after a refusal, the error is %q", h.Error)
		}
		s.answers(http.StatusOK)
		c.happens("node.up", "four")
		pass(time.Minute)
		stop()
		stop = lead()
		pass(time.Minute)
		stop()
		if _, err := c.Propose(t.Context(), &api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{
			Id: "c", Version: state.CommandSet, Lineage: &api.Lineage{Rehearsal: true},
		}}}); err != nil {
			t.Fatal(err)
		}
		stop = lead()
		c.happens("node.down", "in a rehearsal")
		pass(time.Minute)
		stop()
		const want = "shop: release failed: one|shop: node down: two|shop: job failed: three|shop: node up: four"
		if got := strings.Join(s.got, "|"); got != want || c.View().Webhook("ops").Error != "" {
			t.Errorf("got %s", got)
		}
	})
}

// A webhook isn't told that it has missed an event itself, whatever the message says.
func TestWantsNoOwnFailure(t *testing.T) {
	failed := &api.Event{Type: "webhook.failed", Webhook: "chat", Message: "pager: is mentioned"}
	for name, want := range map[string]bool{"chat": false, "pager": true} {
		if got := webhook.Wants(&api.Webhook{Name: name}, failed); got != want {
			t.Errorf("%s wants it: %t", name, got)
		}
	}
}

func TestWants(t *testing.T) {
	for _, c := range []struct {
		h    *api.Webhook
		kind string
		want bool
	}{
		{&api.Webhook{}, "node.down", true},
		{&api.Webhook{}, "task.running", false},
		{&api.Webhook{On: []string{"task.*"}}, "task.running", true},
		{&api.Webhook{On: []string{"task.*"}}, "node.down", false},
		{&api.Webhook{Stack: "other"}, "release.failed", false},
		{&api.Webhook{Stack: "shop"}, "release.failed", true},
	} {
		if got := webhook.Wants(c.h, &api.Event{Type: c.kind, Stack: "shop"}); got != c.want {
			t.Errorf("%v %s: %t", c.h, c.kind, got)
		}
	}
	for _, kind := range webhook.Important {
		if err := spec.CheckEventType(kind); err != nil {
			t.Error(err)
		}
	}
	for _, bad := range []string{"[", "node", ""} {
		if spec.CheckEventType(bad) == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
