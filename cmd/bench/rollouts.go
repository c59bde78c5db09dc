package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/bench/simulated"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/verdict"
	"orch/internal/wake"
	"orch/playbooks/eval"
)

const (
	rolledAtOnce = 1000
	rollAgents   = 50
)

// manyStar has services that are all updated at once. The strategies in longStar
// take many ops. probeStar is another stack, which must not be delayed meanwhile.
const (
	manyStar = `v = param("v", default = "1")
stack("many", services = [
    service("s%d" % i, command = ["true"], env = {"V": v}, replicas = 2,
        update = rollout(order = "start-first", monitor = "0s"))
    for i in range(1000)
])`
	longStar = `def long(r):
    for i in range(200):
        r.event("step %d" % i)
    return r.succeed()

v = param("v", default = "1")
stack("long", services = [
    service("s%d" % i, command = ["true"], env = {"V": v}, update = rollout(strategy = long))
    for i in range(4)
])`
	probeStar = `stack("probe", services = [service("web", command = ["true"], update = rollout(monitor = "0s"))])`
)

// rollouts measures a thousand rollouts at once on one engine. The strategies run in
// the engine's own child process, and simulated agents use the real protocol.
func (b *bench) rollouts(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	worker := &eval.Worker{}
	defer worker.Close()
	e, err := simulated.NewEngine(ctx, filepath.Join(b.dir, "rollouts"), "", eval.Sandbox{}, worker)
	if err != nil {
		cancel()
		return err
	}
	defer e.Close()
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	work.Go(func() { _ = e.Run(ctx) })
	<-e.Ready()
	client := e.Client()
	if _, err := simulated.Agents(ctx, client, []string{e.Address()}, rollAgents, "many", &work); err != nil {
		return err
	}
	run := func(name, text, params string) error {
		file := filepath.Join(b.dir, name+".star")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			return err
		}
		r, err := eval.Eval(ctx, eval.Options{Path: file, ParamsJSON: params})
		if err != nil {
			return err
		}
		_, err = client.Apply(ctx, connect.NewRequest(&api.ApplyRequest{Bundle: r.Bundle, ParamsJson: params}))
		return err
	}
	for name, text := range map[string]string{"many": manyStar, "long": longStar, "probe": probeStar} {
		if err := run(name, text, ""); err != nil {
			return err
		}
		if err := settled(ctx, client, name); err != nil {
			return err
		}
	}
	if err := run("long", longStar, `{"v": "2"}`); err != nil {
		return err
	}
	if err := settled(ctx, client, "long"); err != nil {
		return err
	}
	if err := b.advance(ctx, client); err != nil {
		return err
	}
	count := int32(1)
	scale := func() (time.Duration, error) {
		count++
		return timed(func() error {
			request := &api.ScaleServiceRequest{Service: "probe/web", Replicas: count}
			if _, err := client.ScaleService(ctx, connect.NewRequest(request)); err != nil {
				return err
			}
			return settled(ctx, client, "probe")
		})
	}
	var idle, busy []time.Duration
	for range 15 {
		d, err := scale()
		if err != nil {
			return err
		}
		idle = append(idle, d)
	}
	started := time.Now()
	if err := run("many", manyStar, `{"v": "2"}`); err != nil {
		return err
	}
	for {
		d, err := scale()
		if err != nil {
			return err
		}
		busy = append(busy, d)
		s, err := stackOf(ctx, client, "many")
		if err != nil {
			return err
		}
		if verdict.OfStack(s).IsSettled() {
			break
		}
	}
	b.rows = append(b.rows, row{
		what: fmt.Sprintf("%d rollouts of 2 replicas at once, all complete", rolledAtOnce), got: time.Since(started),
		note: fmt.Sprintf("%.0f rollouts/s", rolledAtOnce/time.Since(started).Seconds()),
	}, row{
		what: "another stack scaled meanwhile, to ready (median)", got: median(busy), peer: median(idle), than: "idle",
		note: fmt.Sprintf("%d times, slowest %s", len(busy), short(slices.Max(busy))),
	})
	return nil
}

// advance computes from the journals how long a rollout took from one op to the
// next: a call of the strategy, and a log entry on disk.
func (b *bench) advance(ctx context.Context, client apiconnect.ClusterServiceClient) error {
	var all []time.Duration
	for i := range 4 {
		request := &api.InspectServiceRequest{Service: fmt.Sprintf("long/s%d", i)}
		r, err := client.InspectService(ctx, connect.NewRequest(request))
		if err != nil {
			return err
		}
		for _, ro := range r.Msg.Rollouts {
			for n := 100; n < len(ro.Journal); n++ {
				all = append(all, ro.Journal[n].BegunAt.AsTime().Sub(ro.Journal[n-1].BegunAt.AsTime()))
			}
		}
	}
	if len(all) == 0 {
		return errors.New("no rollout has a journal of 100 ops")
	}
	slices.Sort(all)
	b.rows = append(b.rows, row{
		what: "a rollout's next op, at 100 to 200 journaled ones (p99)",
		got:  all[len(all)*99/100], peer: 25 * time.Millisecond, than: "limit", goal: "1",
		note: fmt.Sprintf("median %s, of 4 rollouts in parallel", short(median(all))),
	})
	return nil
}

func stackOf(ctx context.Context, client apiconnect.ClusterServiceClient, name string) (*api.StackStatus, error) {
	r, err := client.ListServices(ctx, connect.NewRequest(&api.ListServicesRequest{Stack: name}))
	if err != nil {
		return nil, err
	}
	return r.Msg.Stacks[0], nil
}

// settled waits until a stack has converged.
func settled(ctx context.Context, client apiconnect.ClusterServiceClient, name string) error {
	for ctx.Err() == nil {
		s, err := stackOf(ctx, client, name)
		if err != nil {
			return err
		}
		v := verdict.OfStack(s)
		if v.IsSettled() {
			return nil
		}
		if v.HasFailed() || v.Change.State == api.ChangeAwaitingOperator {
			return fmt.Errorf("stack %q: %s", name, v.Why())
		}
		wake.Sleep(ctx, 2*time.Millisecond) // changes take a few milliseconds
	}
	return ctx.Err()
}
