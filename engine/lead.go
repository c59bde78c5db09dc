package engine

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/certs/acme"
	"orch/engine/certs/dns01"
	"orch/engine/certs/issuer"
	"orch/engine/clusterapi/draft"
	"orch/engine/control"
	"orch/engine/control/console"
	"orch/engine/control/loop"
	"orch/engine/control/probe"
	"orch/engine/control/release"
	"orch/engine/control/rollout"
	"orch/engine/control/rotate"
	"orch/engine/control/scale"
	"orch/engine/control/scale/scaleloop"
	"orch/engine/image/keep"
	"orch/engine/image/prefetch"
	"orch/engine/image/refresh/refreshloop"
	"orch/engine/monitor/alert"
	"orch/engine/monitor/webhook"
	"orch/engine/security/cilogin"
	"orch/engine/security/grants"
	"orch/engine/security/outbound"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/operation"
	"orch/engine/volume/volumesnapshot"
)

// lead runs the leader's loops whenever this engine leads. They start over when its clock is set back or is believed
// again, because the times for which they wait are then wrong.
func (e *Engine) lead(ctx context.Context) {
	stop := func() {}
	defer func() { stop() }()
	leading := false
	for {
		select {
		case <-ctx.Done():
			return
		case leading = <-e.store.Leading():
		case <-e.Member.Clock.Corrected.C(): // leading stays as it is, so a leader restarts its loops
		}
		e.serving.Store(false)
		stop()
		stop = func() {}
		if leading {
			stop = e.startLoops(ctx)
		}
	}
}

// startLoops starts the leader's loops and returns a function that stops them.
func (e *Engine) startLoops(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	e.Member.Elected() // forgets what other engines have announced in earlier terms
	driver := loop.Driver{
		Store: e.store, Barrier: e.store.Barrier, Watch: func() loop.Watcher { return e.store.Watch() },
		Logger: e.cfg.Logger,
	}
	var running sync.WaitGroup
	running.Go(func() { driver.Run(ctx, e.loops()...) })
	return func() {
		cancel()
		running.Wait()
		// The control loop may have become ready just as it was stopped.
		e.serving.Store(false)
	}
}

// loops returns the leader's loops, which run concurrently. Each starts once the state has all that earlier leaders
// committed, unless it is Early. The empty messages that loop.Steps gets are the kinds of rows whose changes wake it.
func (e *Engine) loops() []loop.Loop {
	certificates := &issuer.Loop{
		Store: e.store, Key: e.key, Logger: e.cfg.Logger, CAs: acme.Client{UserAgent: "orch/" + e.cfg.Version},
		Followed: e.dispatcher.Followed, DNS: dns01.Client{},
	}
	alerts := &alert.Loop{Store: e.store, Ask: e.newProber().Ask, Strategy: e.cfg.Strategy, Logger: e.cfg.Logger}
	prefetches := &prefetch.Loop{View: e.store.View, Ask: e.dispatcher.Ask, Logger: e.cfg.Logger}
	// A clock that is wrong must not make anything expire. While it is in doubt, the second function runs, if any.
	ifClockTrusted := e.Member.Clock.IfBelieved
	return []loop.Loop{
		{Name: "the control loop", Run: e.control},
		// It has to accept sessions by the time that the control loop is ready.
		{Name: "the sessions' dispatcher", Run: e.dispatcher.Run, Early: true},
		// It changes nothing until the control loop is ready.
		{Name: "the engines' membership", Run: e.Member.Lead, Early: true},
		{Name: "the certificates' loop", Run: certificates.Run},
		{Name: "the webhooks' loop", Run: e.newNotifier().Run},
		{Name: "the warnings' loop", Run: e.warn},
		{Name: "the examination", Run: e.examiner.Run},
		{Name: "the review of releases", Run: e.reviews.Run},
		{Name: "the alerts' loop", Run: alerts.Run},
		{Name: "the autoscaling loop", Run: e.scaling.Run},
		loop.Steps("the waking of services", scale.Wakes, &api.Service{}, &api.Stack{}, &api.Node{}, &api.BackupRun{},
			&api.Version{}), // a new console creates a version, and its dependencies have to wake
		loop.Steps("the consoles' loop", console.Next,
			&api.Task{}, &api.Service{}, &api.Stack{}, &api.Node{}, &api.Volume{}, &api.Release{}),
		{Name: "the prefetching of images", Run: prefetches.Run},
		{Name: "the checks of tags", Run: e.tagChecks.Run},
		{Name: "the backups' loop", Run: e.scheduleBackups},
		{Name: "the backups of the cluster's state", Run: e.backups.Run},
		{Name: "the automatic refreshes", Run: e.refreshes.Run},
		loop.Steps("the secrets' loop", rotate.Planner{Key: e.key}.Next, &api.SecretRotation{}, &api.Release{}),
		loop.Steps("the CI logins' loop", cilogin.Next, &api.Operator{}, &api.CiToken{}),
		loop.Steps("the upgrade to grants", grants.Upgrade{Key: e.key}.Next, &api.Cluster{}),
		loop.Steps("the expiry of stacks", ifClockTrusted(release.Expire, nil), &api.Stack{}, &api.SecretValue{}),
		loop.Steps("the snapshots' loop", volumesnapshot.Next, &api.Rollout{}, &api.Release{}, &api.Volume{},
			&api.BackupRun{}, &api.Task{}, &api.Service{}, &api.Node{}, &api.Stack{}),
		loop.Steps("the images' loop", ifClockTrusted(keep.Next, nil),
			&api.Image{}, &api.Release{}, &api.Version{}, &api.Stack{}),
		loop.Steps("the volumes' loop", ifClockTrusted(volume.Next, volume.NextWithoutExpiry),
			&api.Cluster{}, &api.Volume{}, &api.Node{}, &api.Stack{}),
		loop.Steps("the moves' loop", operation.Next, &api.Volume{}, &api.Task{}, &api.Node{}, &api.Stack{},
			&api.BackupRun{}),
	}
}

// control runs the control loop. The engine serves requests once that is ready.
func (e *Engine) control(ctx context.Context, r *loop.Run) error {
	if err := e.Member.CreateCluster(ctx); err != nil { // only does anything in a new or recovered cluster
		return err
	}
	// Record this engine's address, which may have changed. The other engines announce theirs to the leader.
	if err := e.Member.Enroll.Move(ctx, e.id, e.address); err != nil {
		return err
	}
	l := control.Loop{
		Store: e.store, Logger: e.cfg.Logger, Strategy: reportingStrategy{e.cfg.Strategy, e.Member.Failed},
		Follower: e.dispatcher, Asker: e.newProber(), Planned: e.timings.Planned,
		Ready: func() {
			e.serving.Store(ctx.Err() == nil) // the leadership may have ended meanwhile
			e.markReady()
		},
	}
	return l.Run(ctx, r)
}

func (e *Engine) newProber() *probe.Asker {
	return &probe.Asker{
		Exec: e.dispatcher.ExecInTask, Traffic: e.dispatcher.Traffic, Requests: e.dispatcher.Requests,
		Node: e.dispatcher.AskWhenConnected,
		Address: func(ctx context.Context, service string, port uint32) (string, error) {
			return e.dispatcher.Address(ctx, e.id, service, port)
		},
		Allow: func(service, url string) error { return outbound.Probe(e.store.View(), service, url) },
	}
}

func (e *Engine) newAutoscaler() *scaleloop.Loop {
	return &scaleloop.Loop{
		Store: e.store, Ask: e.dispatcher.Ask, Probe: e.newProber().Value, Logger: e.cfg.Logger,
		Policies:        cmp.Or(e.cfg.Policies, e.cfg.Strategy),
		SuspectPolicies: cmp.Or(e.cfg.SuspectPolicies, e.cfg.Strategy),
	}
}

func (e *Engine) newRefresher() *refreshloop.Loop {
	drafts := &draft.Builder{
		View: e.store.View, Key: e.key, Nodes: e.dispatcher, Watch: func() draft.Watcher { return e.store.Watch() },
	}
	return &refreshloop.Loop{
		Store: e.store, Draft: drafts.Refresh, Logger: e.cfg.Logger,
		IsClockTrusted: func(now time.Time) bool { return e.Member.Clock.Advance(now).Leap == 0 },
	}
}

func (e *Engine) newNotifier() *webhook.Loop {
	return &webhook.Loop{
		Store: e.store, Since: e.history.Since, Key: e.key, Client: &http.Client{}, Logger: e.cfg.Logger,
		Note: func(failed *api.Event) {
			const dropRepeats = true // failed deliveries may come in large numbers
			e.history.Note(dropRepeats, failed)
		},
	}
}

func (e *Engine) markReady() { e.readyOnce.Do(func() { close(e.ready) }) }

// scheduleBackups runs the loop that starts and ends the runs of backups.
func (e *Engine) scheduleBackups(ctx context.Context, r *loop.Run) error {
	r.Watch()
	var p backup.Planner
	next := func(v state.View, now time.Time) ([]*api.Command, time.Time) {
		p.Leap = e.Member.Clock.Advance(now).Leap // no backup expires after a jump of the clock
		return p.Next(v, now)
	}
	return r.Steps(ctx, next, func(news loop.News) {
		if news.Missed { // a new planner reads everything again
			p = backup.Planner{}
		}
		for _, c := range news.Changes {
			p.Note(c)
		}
	})
}

// reportingStrategy tells the membership when a strategy couldn't be run at all. If this host is to blame, that marks
// the engine as unfit to lead.
type reportingStrategy struct {
	rollout.Strategy
	failed func(error) bool // Member.Failed; its result only matters to handlers, whose clients can retry
}

func (s reportingStrategy) Next(q rollout.Question) (*api.Op, error) {
	op, err := s.Strategy.Next(q)
	if errors.Is(err, rollout.ErrUnasked) {
		s.failed(err)
	}
	return op, err
}
