package event_test

import (
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

func joined(i int) state.Change {
	return state.Change{Index: uint64(i), Time: time.Unix(int64(i), 0), Deltas: []state.Delta{
		{After: &api.Node{Name: fmt.Sprint("n", i)}},
	}}
}

func TestRing(t *testing.T) {
	r := event.NewRing()
	events, next, more := r.Since(0)
	if len(events) != 0 || next != 0 {
		t.Fatal(events, next)
	}
	r.Add([]state.Change{{Index: 1}}) // nothing an operator would care about
	select {
	case <-more:
		t.Error("no news woke a follower")
	default:
	}
	r.Add([]state.Change{joined(1), joined(2)})
	<-more
	if events, next, more = r.Since(0); len(events) != 2 || next != 2 || events[1].Node != "n2" ||
		events[1].Index != 2 || events[1].Time.Seconds != 2 {
		t.Error(events, next)
	}
	for i := 3; i <= 5000; i++ {
		r.Add([]state.Change{joined(i)})
	}
	<-more
	// A reader that is far behind gets the events that are left; the numbering continues.
	if events, next, _ = r.Since(2); len(events) != 4096 || next != 5000 || events[4095].Node != "n5000" {
		t.Error(len(events), next)
	}
	if events, _, _ = r.Since(4999); len(events) != 1 {
		t.Error(events)
	}
}

func TestDescribe(t *testing.T) {
	task := func(s api.TaskState, ready bool, wait string) *api.Task {
		t := &api.Task{Id: "web/app.1#1", ServiceId: "web/app", Status: &api.TaskStatus{State: s, Ready: ready}}
		if wait != "" {
			t.Wait = &api.Wait{Reason: wait}
		}
		return t
	}
	const pending, running = api.TaskState_TASK_STATE_PENDING, api.TaskState_TASK_STATE_RUNNING
	failing := &api.Certificate{Name: "a.test", Failures: []*api.CertificateFailure{
		{Issuer: "https://ca.test/directory", Reason: "DNS problem", At: &timestamppb.Timestamp{Seconds: 1}},
	}}
	issued := &api.Certificate{
		Name: "a.test", Issuer: "https://ca.test/directory", Chain: [][]byte{{1}},
		ExpiresAt: &timestamppb.Timestamp{Seconds: 1e9},
	}
	for _, c := range []struct {
		before, after any
		want          string
	}{
		{nil, task(pending, false, "2 nodes lack memory"), "task.pending 2 nodes lack memory"},
		{task(pending, false, "a"), task(pending, false, "b"), "task.waits b"},
		{task(running, true, ""), task(running, false, ""), "task.unready "},
		{task(running, false, ""), task(running, true, ""), "task.ready "},
		{task(running, true, ""), task(running, true, ""), ""},
		{task(running, true, ""), nil, ""},
		{nil, &api.Node{}, "node.joined "},
		{failing, issued, "certificate.issued a.test, by ca.test, until 2001-09-09"},
		{&api.Certificate{Name: "a.test"}, failing, "certificate.failed a.test: ca.test: DNS problem"},
		{failing, failing, ""},
		{&api.Issuer{}, &api.Issuer{Id: "https://ca.test/x", Failure: failing.Failures[0]},
			"certificate.failed ca.test: DNS problem"},
		{&api.Node{Status: "up"}, &api.Node{Status: "down", StatusReason: "silent"}, "node.down silent"},
		{&api.Node{Availability: "active"}, &api.Node{Availability: "drain"}, "node.availability drain"},
		{nil, &api.Stack{}, "stack.created "},
		{&api.Stack{}, &api.Stack{TakenOver: map[string]uint64{"old a.test/": 7}},
			"route.taken_over a.test, from stack old"},
		{&api.Stack{TakenOver: map[string]uint64{"old a.test/x": 7}}, &api.Stack{},
			"route.released a.test/x is no longer taken over from stack old"},
		{&api.Task{}, &api.Task{Drained: true}, ""},
		{&api.Task{}, &api.Task{Drained: true, Cut: 3}, "task.cut 3 connections or requests were still in flight " +
			"when the drain timeout expired; whatever the task doesn't finish before it exits is cut. To wait " +
			`longer, raise the service's drain, as in drain = "5m"`},
		{&api.Task{Wait: &api.Wait{ReasonPhrase: phrase.Lingers}}, &api.Task{Drained: true, Cut: 1},
			"task.cut 1 connection or request was still in flight when the task had to make way for " +
				"another task or change, or had used up its hour; whatever it doesn't finish before it exits is cut"},
		{&api.Task{Drained: true, Cut: 3}, &api.Task{Drained: true, Cut: 3}, ""},
		{&api.Stack{}, &api.Stack{Stopped: true}, "stack.stopping "},
		{&api.Stack{Stopped: true}, &api.Stack{}, "stack.started "},
		{&api.Stack{}, &api.Stack{Removed: true}, "stack.removing "},
		{&api.Stack{}, nil, "stack.removed "},
		{nil, &api.Release{Number: 3, Cause: "run"}, "release.created release 3 (run)"},
		{nil, &api.Service{}, "service.created "},
		{&api.Service{Version: "a"}, &api.Service{Version: "b"}, "service.version a -> b"},
		{
			&api.Service{Spec: &api.ServiceSpec{Replicas: 1}}, &api.Service{Spec: &api.ServiceSpec{Replicas: 2}},
			"service.scaled 1 -> 2",
		},
		{scaled("policy", 1, 2), scaled("policy", 2, 5), "service.scaled 2 -> 5: why"},
		{scaled("policy", 2, 5), scaled("policy", 2, 5), ""},
		{scaled("policy", 2, 5), scaled("pin", 5, 5), "service.scaled 5 -> 5, pinned: why"},
		{scaled("wake", 0, 1), scaled("sleep", 1, 0), "service.asleep why"},
		{scaled("sleep", 1, 0), scaled("wake", 0, 1), "service.woken why"},
		{scaled("policy", 2, 5), &api.Service{Spec: &api.ServiceSpec{Replicas: 1}}, "service.scaled 5 -> 1"},
		{&api.Service{}, &api.Service{Run: &api.JobRun{Number: 1}}, "job.started run 1"},
		{
			&api.Service{Run: &api.JobRun{Number: 1}},
			&api.Service{Run: &api.JobRun{Number: 1, Outcome: "failed", Reason: "r"}}, "job.failed run 1: r",
		},
		{&api.Service{Run: &api.JobRun{Outcome: "failed"}}, &api.Service{}, ""},
		{&api.Service{}, nil, "service.removed "},
		{
			&api.Service{Run: &api.JobRun{Number: 1, Outcome: "failed"}}, &api.Service{Run: &api.JobRun{Number: 2}},
			"job.started run 2",
		},
		{nil, &api.Rollout{FromVersion: "a", ToVersion: "b"}, "rollout.started a -> b"},
		{&api.Rollout{}, &api.Rollout{Outcome: "succeeded"}, "rollout.succeeded "},
		{&api.Rollout{}, &api.Rollout{Phase: "rollback", Reason: "why"}, "rollout.rollback why"},
		{
			&api.Rollout{}, &api.Rollout{Journal: []*api.Op{{Kind: "replace", Slots: []string{"a", "b"}}}},
			"rollout.replace a b",
		},
	} {
		got := ""
		for _, e := range event.Describe(state.Delta{Before: c.before, After: c.after}) {
			got += e.Type + " " + e.Message
		}
		if got != c.want {
			t.Errorf("%v -> %v: %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

// scaled returns a service with autoscale after a change of its count.
func scaled(kind string, from, to int32) *api.Service {
	return &api.Service{
		Spec:  &api.ServiceSpec{Replicas: 1, Autoscale: &api.AutoscaleSpec{Max: 9}},
		Scale: &api.Scale{Count: to, Changes: []*api.ScaleChange{{Kind: kind, From: from, To: to, Reason: "why"}}},
	}
}
