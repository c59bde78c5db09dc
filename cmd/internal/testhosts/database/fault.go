package database

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/testhosts"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/internal/wake"
)

// Victim is what a fault kills. Each host runs an engine, so the leader may die with any of them.
type Victim string

// An agent or the leader is one process; a host is all of its processes, including the database.
const (
	SourceAgent Victim = "source's agent"
	TargetAgent Victim = "target's agent"
	Leader      Victim = "leader"
	SourceHost  Victim = "source host"
	TargetHost  Victim = "target host"
)

var (
	// Victims are all of them.
	Victims = []Victim{SourceAgent, TargetAgent, Leader, SourceHost, TargetHost}
	// Steps are those of a move, in their order.
	Steps = volumeop.Kinds[api.OperationMove].Steps
)

// How long victims stay away: an agent until its unit restarts it, a leader until another was elected, and a host until
// its node counts as down.
const (
	agentDowntime  = 500 * time.Millisecond
	leaderDowntime = 3 * time.Second
	hostDowntime   = 6 * time.Second
)

// Fault kills a victim as soon as a move, a backup or a restore reaches a step.
type Fault struct {
	Victim Victim
	Step   string
}

func (f Fault) String() string { return fmt.Sprintf("%s killed at %s", f.Victim, f.Step) }

// Aftermath is the state of the database when the victim of a fault is back.
type Aftermath struct {
	Step               string               // that the move was in; later than the fault's if that passed unseen
	Operation          *api.VolumeOperation // as it ended
	Pause              time.Duration        // the longest time in which no write was acknowledged
	Acknowledged, Lost int                  // rows since the database was started
	// Stopped says why the database didn't come to serve from exactly one task, or the move didn't end. Then the rows
	// weren't counted.
	Stopped error
}

// Move moves the database to another host under a fault, brings the victim back, and waits until all has settled.
func (d *Database) Move(ctx context.Context, f Fault) (a Aftermath, err error) {
	err = d.strike(ctx, f.Victim, func(leader, _, to *testhosts.Host) (err error) {
		a.Step, err = moveUntil(ctx, leader, to, f.Step)
		return err
	})
	if err != nil {
		return a, err
	}
	return a, d.survey(ctx, &a)
}

// strike kills a victim as soon as begin returns, and brings it back. begin gets the leader, the database's host, and
// another one.
func (d *Database) strike(
	ctx context.Context, v Victim, begin func(leader, source, target *testhosts.Host) error,
) error {
	leader, err := d.awaitWhole(ctx)
	if err != nil {
		return err
	}
	from, err := d.Place(ctx)
	if err != nil {
		return err
	}
	to := from.Others[0]
	if to == leader {
		to = from.Others[1]
	}
	victim, downtime := to, agentDowntime
	switch v {
	case SourceAgent, SourceHost:
		victim = from.Host
	case Leader:
		victim, downtime = leader, leaderDowntime
	}
	daemons, err := victim.Processes("orch") // Steps take milliseconds, so this can't wait.
	if err != nil || len(daemons) != 1 {
		return errors.Join(fmt.Errorf("%s has %d daemons", victim.Name, len(daemons)), err)
	}
	d.load.takeLongestPause()
	if err = begin(leader, from.Host, to); err != nil {
		return err
	}
	if v == SourceHost || v == TargetHost {
		if err = victim.Crash(); err == nil {
			wake.Sleep(ctx, hostDowntime)
			err = victim.Boot(ctx)
		}
	} else if err = syscall.Kill(daemons[0], syscall.SIGKILL); err == nil {
		wake.Sleep(ctx, downtime)
	}
	if err == nil {
		err = victim.RestartOrch(ctx, d.binary)
	}
	if err == nil {
		_, err = d.awaitWhole(ctx)
	}
	return err
}

// survey waits until all has settled after a fault, and fills in what it has left.
func (d *Database) survey(ctx context.Context, a *Aftermath) (err error) {
	if a.Operation, a.Stopped = d.awaitSettled(ctx); a.Stopped != nil {
		tasks, _ := d.Orch(ctx, "ps", "-a", "-o", "wide")
		a.Stopped = fmt.Errorf("%w\n%s", a.Stopped, tasks)
		return ctx.Err()
	}
	a.Pause = d.load.takeLongestPause()
	a.Acknowledged, a.Lost, err = d.Lost(ctx)
	return err
}

// moveUntil starts a move, and returns when it has reached a step or passed it.
func moveUntil(ctx context.Context, leader, to *testhosts.Host, step string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	move, err := leader.Client().MoveVolume(ctx,
		connect.NewRequest(&api.MoveVolumeRequest{Volume: Volume, To: to.Name}))
	if err != nil {
		return "", fmt.Errorf("cannot start the move: %w", err)
	}
	return awaitStep(ctx, leader, move.Msg.Operation, Steps, step)
}

// awaitStep returns when an operation has reached one of its steps or passed it.
func awaitStep(ctx context.Context, leader *testhosts.Host, id string, steps []string, step string) (string, error) {
	if step == steps[0] {
		return step, nil
	}
	stream, err := leader.Client().WatchVolumeOperation(ctx,
		connect.NewRequest(&api.WatchVolumeOperationRequest{Operation: id}))
	if err != nil {
		return "", err
	}
	for stream.Receive() {
		for _, v := range stream.Msg().Volumes {
			if op := v.Operation; slices.Index(steps, op.GetStep()) >= slices.Index(steps, step) {
				return op.Step, nil
			} else if op.GetOutcome() != "" {
				return "", fmt.Errorf("the %s %s without a fault, at %s: %s", op.Kind, op.Outcome, op.Step, op.Reason)
			}
		}
	}
	return "", errors.Join(errors.New("cannot follow the operation"), stream.Err())
}

// awaitWhole waits until each host sees all engines and nodes, and returns the leader.
func (d *Database) awaitWhole(ctx context.Context) (*testhosts.Host, error) {
	ask := func(h *testhosts.Host, to any, args ...string) error {
		out, err := h.Orch(ctx, d.binary, append(args, "-o", "json")...).Output()
		return errors.Join(err, json.Unmarshal(out, to))
	}
	var leader int
	err := await(ctx, "the cluster is whole", func() (err error) {
		if err = d.set.CheckWhole(ask, d.set.Hosts...); err == nil {
			leader, err = d.set.Leader(ask)
		}
		return err
	})
	return d.set.Hosts[leader], err
}

// awaitSettled waits until the operation has ended, and the only task runs beside the volume and accepts writes.
func (d *Database) awaitSettled(ctx context.Context) (op *api.VolumeOperation, err error) {
	if err := await(ctx, "the operation has ended and one task runs", func() error {
		p, err := d.Place(ctx)
		if op = p.Operation; err != nil {
			return err
		} else if op != nil && op.Outcome == "" {
			return fmt.Errorf("the %s is at %s: %v", op.Kind, op.Step, op.Wait)
		}
		for _, h := range d.set.Hosts {
			out, err := h.RunDocker(ctx, "ps", "-q", "--filter", "ancestor="+image)
			if err != nil {
				return err
			} else if n := len(strings.Fields(out)); n != 0 && h != p.Host || n != 1 && h == p.Host {
				return fmt.Errorf("the volume is on %s, and %s runs %d tasks", p.Host.Name, h.Name, n)
			}
		}
		return nil
	}); err != nil {
		return op, err
	}
	return op, d.AwaitWrites(ctx, 20)
}
