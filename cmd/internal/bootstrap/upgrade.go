package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// Upgrade replaces the binary and the service of a running cluster's hosts:
// workers Parallel at a time, then engines one by one, the leader last. Each
// engine must be up again, with all of the log, before the next one restarts;
// the first failure ends the upgrade. It starts only if every engine is up,
// and if no binary is too old for the cluster.
func Upgrade(ctx context.Context, o Options) (*Result, error) {
	r, err := newRun(&o)
	if err != nil {
		return nil, err
	}
	defer r.disconnect()
	r.probeAll(ctx)
	result := &Result{}
	var broken []string
	for _, s := range r.all {
		switch _, _, role := s.Facts.member(); {
		case s.Err != nil:
			broken = append(broken, s.String()+": "+s.Err.Error())
		case s.Facts.Status == nil:
			broken = append(broken, s.String()+": no orch runs on it: orch bootstrap installs or repairs it")
		case o.Binaries[s.Facts.Arch] == nil:
			text, fix := o.noBinary(s.Facts.Arch)
			broken = append(broken, fmt.Sprintf("%s: %s: %s", s, text, fix))
		default:
			s.Role = role
		}
	}
	r.id, r.Cluster = clusterOf(r.all)
	if len(broken) > 0 {
		err := fmt.Errorf("nothing was upgraded:\n  %s", strings.Join(broken, "\n  "))
		if isMajorityLost(r.all, r.id) {
			err = r.noQuorum(err)
		}
		return nil, err
	}
	result.Cluster = r.Cluster
	r.client = o.Join
	if err := r.awaitLeader(ctx, electionTimeout); err != nil {
		if slices.ContainsFunc(r.all, func(s *HostState) bool { return s.isEngine(r.id) && s.isLockedOut() }) {
			return nil, errors.New("nothing was upgraded: the engines' certificates have expired, and their version " +
				"of orch can't elect a leader with those\n  `orch bootstrap` with these hosts upgrades them together")
		}
		return nil, cmp.Or(ctx.Err(), fmt.Errorf("nothing was upgraded: %w", r.noQuorum(err)))
	}
	info, err := r.waitForEngines(ctx, r.client)
	if err != nil {
		return nil, fmt.Errorf("nothing was upgraded: %w", err)
	}
	if err := r.refuseDowngrade(ctx, r.all); err != nil {
		return nil, fmt.Errorf("nothing was upgraded: %w", err)
	}
	batches := batches(r.all, info.Leader)
	plans := map[*HostState][]Op{}
	for _, s := range slices.Concat(batches...) {
		for _, op := range plan(s, r.Options, false, nil) {
			if slices.Contains([]string{OpUpload, OpService, OpRestart, OpVerify}, op.Kind) {
				plans[s] = append(plans[s], op)
			}
		}
		result.Plans = append(result.Plans, HostPlan{s.Name, s.Role, plans[s]})
	}
	if o.DryRun {
		return result, nil
	}
	for _, batch := range batches {
		// The cluster may have raised its command set meanwhile, if the last older engine was just upgraded.
		if err := r.refuseDowngrade(ctx, batch); err != nil {
			return result, fmt.Errorf("the upgrade stopped: %w", err)
		}
		each(ctx, o.Parallel, batch, func(s *HostState) {
			r.host(ctx, s, plans[s])
			if len(plans[s]) > 0 && s.Role == api.RoleEngine && r.failures() == nil {
				if err := r.waitForLog(ctx, s); err != nil {
					r.fail(s.Host, err)
					r.say(Event{Host: s.Name, Op: OpCatchUp, State: EventFailed, Text: err.Error()})
				}
			}
		})
		for _, s := range batch {
			if len(plans[s]) > 0 && r.failed[s.Host] == nil {
				result.Changed++
			}
		}
		if result.Failed = r.failures(); len(result.Failed) > 0 {
			return result, fmt.Errorf("the upgrade stopped at %s; the hosts after it are unchanged: "+
				"fix it and run this again", result.Failed[0])
		}
		if ctx.Err() != nil {
			return result, ctx.Err()
		}
	}
	return result, nil
}

// enginesTimeout is how long an engine that has just restarted may take to
// connect to the others.
const enginesTimeout = 10 * time.Second

// waitForEngines waits until every engine is up.
func (r *run) waitForEngines(ctx context.Context, c Cluster) (info *api.InfoResponse, err error) {
	parent := ctx
	ctx, cancel := context.WithTimeout(ctx, enginesTimeout)
	defer cancel()
	var last error
	err = poll(ctx, func() (bool, error) {
		if info, last = c.Info(ctx); last == nil {
			last = checkEngines(info)
		}
		return last == nil, nil
	})
	if err != nil && parent.Err() == nil {
		err = last
	}
	return info, err
}

// checkEngines returns why no engine can restart now, or nil.
func checkEngines(info *api.InfoResponse) error {
	if info.Leader == "" {
		return fmt.Errorf("the cluster has no leader%s", colon(info.Reason))
	}
	for _, e := range info.Engines {
		if e.State != api.EngineLeader && e.State != api.EngineVoter {
			return fmt.Errorf("engine %s is %s%s: every engine must be up, since they restart one by one",
				e.Name, e.State, colon(e.Reason))
		}
	}
	return nil
}

// batches returns the workers, which are upgraded together, then each engine, the
// leader last.
func batches(all []*HostState, leader string) [][]*HostState {
	var workers, engines, last []*HostState
	for _, s := range all {
		switch _, id, role := s.Facts.member(); {
		case role != api.RoleEngine:
			workers = append(workers, s)
		case id == leader:
			last = append(last, s)
		default:
			engines = append(engines, s)
		}
	}
	var ordered [][]*HostState
	if len(workers) > 0 {
		ordered = append(ordered, workers)
	}
	for _, e := range append(engines, last...) {
		ordered = append(ordered, []*HostState{e})
	}
	return ordered
}

// waitForLog waits until every engine is a voter, and one has all entries that
// the log has now.
func (r *run) waitForLog(ctx context.Context, s *HostState) error {
	parent := ctx
	ctx, cancel := context.WithTimeout(ctx, r.Patience)
	defer cancel()
	_, id, _ := s.Facts.member()
	last := errors.New("the cluster does not answer")
	var goal uint64
	var heard *timestamppb.Timestamp
	err := poll(ctx, func() (bool, error) {
		c, err := r.cluster(ctx, r.Patience)
		if err != nil {
			last = err
			return false, nil
		}
		info, err := c.Info(ctx)
		if err != nil {
			last = err
			return false, nil
		}
		goal = cmp.Or(goal, info.AppliedIndex)
		if last = checkEngines(info); last != nil {
			return false, nil
		}
		for _, e := range info.Engines {
			if e.NodeId != id || e.State != api.EngineVoter {
				continue
			}
			// The leader's first answer may be from before the restart.
			heard = cmp.Or(heard, e.Heard)
			if e.Applied < goal || heard != nil && !e.Heard.AsTime().After(heard.AsTime()) {
				last = fmt.Errorf("engine %s has %d of %d entries of the log", s, e.Applied, goal)
				return false, nil
			}
		}
		return true, nil
	})
	if err != nil && parent.Err() == nil {
		return fmt.Errorf("it has not caught up after %s: %w", r.Patience, last)
	}
	return err
}
