package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/internal/wake"
)

// flaky is a strategy that can't be asked the first fails times.
type flaky struct {
	fails, asked int
	why          error // nil: its process was killed
}

func (f *flaky) Next(rollout.Question) (*api.Op, error) {
	if f.asked++; f.asked <= f.fails {
		return nil, cmp.Or(f.why, fmt.Errorf("%w: it was killed", rollout.ErrUnavailable))
	}
	return &api.Op{Kind: "succeed"}, nil
}

// fakeRun is the background of a loop that only wants to know when something was posted.
type fakeRun struct {
	sync.WaitGroup
	posted wake.Signal
}

func (r *fakeRun) Post(func()) { r.posted.Set() }

func TestAStrategyThatCannotBeAskedIsAskedAgain(t *testing.T) {
	for fails, want := range map[int]bool{0: true, 1: true, maxTries - 1: true, maxTries: false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			f := &flaky{fails: fails}
			run := &fakeRun{}
			a := newBackgroundCalls(ctx, run, f, nil)
			q := rollout.Question{
				Rollout: &api.Rollout{Id: "s/web~1", ServiceId: "s/web"}, Journal: []*api.Op{{Kind: "begin"}},
			}
			if _, err := a.Next(q); !errors.Is(err, rollout.ErrPending) {
				t.Fatal(err)
			}
			<-run.posted.C()
			op, err := a.Next(q)
			if (err == nil) != want || want && op.Kind != "succeed" ||
				!want && !errors.Is(err, rollout.ErrUnavailable) {
				t.Errorf("failing %d times: %v, %v", fails, op, err)
			}
			cancel()
			run.Wait()
		})
	}
}

// An engine that can't ask at all, for example without file descriptors, freezes no rollout: it
// asks once it can.
func TestAnEngineThatCannotAskBlamesNoStrategy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		f := &flaky{fails: 100, why: fmt.Errorf("%w: too many open files", rollout.ErrUnasked)}
		run := &fakeRun{}
		a := newBackgroundCalls(ctx, run, f, nil)
		q := rollout.Question{Rollout: &api.Rollout{Id: "s/web~1"}, Journal: []*api.Op{{Kind: "begin"}}}
		_, _ = a.Next(q)
		<-run.posted.C()
		if op, err := a.Next(q); err != nil || op.Kind != "succeed" || f.asked != 101 {
			t.Errorf("asked %d times: %v, %v", f.asked, op, err)
		}
		cancel()
		run.Wait()
	})
}

// The same question, asked later, has the cached answer; another rollout with the same id has none
// yet.
func TestAnswersGoByTheQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		f := &flaky{}
		run := &fakeRun{}
		a := newBackgroundCalls(ctx, run, f, nil)
		question := func(created, ended int64) rollout.Question {
			return rollout.Question{
				Rollout: &api.Rollout{
					Id: "s/web~1", ServiceId: "s/web", CreatedAt: &timestamppb.Timestamp{Seconds: created},
				},
				Journal: []*api.Op{
					{Kind: "begin", Slots: []string{"s/web.1"}, EndedAt: &timestamppb.Timestamp{Seconds: ended}},
				},
			}
		}
		_, _ = a.Next(question(1, 10))
		<-run.posted.C()
		if op, err := a.Next(question(1, 11)); err != nil || op.Kind != "succeed" || f.asked != 1 {
			t.Errorf("later: %v, %v, asked %d times", op, err, f.asked)
		}
		if _, err := a.Next(question(2, 11)); !errors.Is(err, rollout.ErrPending) {
			t.Errorf("of another rollout: %v", err)
		}
		<-run.posted.C()
		cancel()
		run.Wait()
	})
}

// Retries end with the loop.
func TestAskingAgainEndsWithTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		run := &fakeRun{}
		a := newBackgroundCalls(ctx, run, &flaky{fails: 1000}, nil)
		q := rollout.Question{Rollout: &api.Rollout{Id: "s/web~1"}, Journal: []*api.Op{{Kind: "begin"}}}
		_, _ = a.Next(q)
		synctest.Wait()
		cancel()
		run.Wait()
	})
}
