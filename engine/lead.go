package engine

import (
	"context"
	"net/http"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/acme"
	"orch/engine/alert"
	"orch/engine/api"
	"orch/engine/ca"
	"orch/engine/control"
	"orch/engine/datadir"
	"orch/engine/enroll"
	"orch/engine/issue"
	"orch/engine/notify"
	"orch/engine/probe"
	"orch/engine/state"
	"orch/engine/wake"
	"orch/engine/zone"
)

// lead runs the leader's loops whenever this engine leads.
func (e *Engine) lead(ctx context.Context) {
	stop := func() {}
	defer func() { stop() }()
	for {
		select {
		case <-ctx.Done():
			return
		case leading := <-e.store.Leading():
			e.serving.Store(false)
			stop()
			stop = func() {}
			if leading {
				stop = e.leader(ctx)
			}
		}
	}
}

// tryAgain is the pause before a leader's loop is restarted.
const tryAgain = 500 * time.Millisecond

// leader starts the leader's loops and returns a function that stops them.
func (e *Engine) leader(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var parts sync.WaitGroup
	keep := func(what string, run func(context.Context) error) {
		parts.Go(func() {
			for ctx.Err() == nil {
				if err := run(ctx); err != nil && ctx.Err() == nil {
					e.cfg.Logger.Warn(what+" stopped; restarting it", "error", err)
				}
				wake.Sleep(ctx, tryAgain)
			}
		})
	}
	e.announcements.reset()
	keep("the sessions' dispatcher", e.dispatcher.Run)
	keep("the engines' membership", e.members)
	keep("the certificates' loop", (&issue.Loop{
		Store: e.store, Watch: func() issue.Watcher { return e.store.Watch() }, Key: e.key, Logger: e.cfg.Logger,
		CAs: acme.Client{UserAgent: "orch/" + e.cfg.Version}, Followed: e.dispatcher.Followed, DNS: zone.Client{},
	}).Run)
	keep("the webhooks' loop", e.notifier().Run)
	keep("the warnings' loop", e.warn)
	asker := &probe.Asker{Exec: e.execute, Traffic: e.traffic, Address: e.addressOf}
	keep("the alerts' loop", (&alert.Loop{
		Store: e.store, Ask: asker.Ask, Strategy: e.cfg.Strategy, Logger: e.cfg.Logger,
	}).Run)
	keep("the control loop", func(ctx context.Context) error {
		if err := e.createCluster(ctx); err != nil {
			return err
		}
		if err := e.enroll.Move(ctx, e.id, e.address); err != nil { // other engines announce theirs
			return err
		}
		loop := control.Loop{
			Store: e.store, Watch: func() control.Watcher { return e.store.Watch() }, Logger: e.cfg.Logger,
			Strategy: strategist{e.cfg.Strategy, e.Failed}, Follower: e.dispatcher,
			Asker: asker, Planned: e.timings.Planned,
			Ready: func() {
				e.serving.Store(ctx.Err() == nil)
				e.isReady()
			},
		}
		return loop.Run(ctx)
	})
	return func() {
		cancel()
		parts.Wait()
		e.serving.Store(false)
	}
}

func (e *Engine) notifier() *notify.Loop {
	return &notify.Loop{
		Store: e.store, Since: e.history.Since, Key: e.key, Client: &http.Client{}, Logger: e.cfg.Logger,
		Note: func(failed *api.Event) { e.history.Note(true, failed) },
	}
}

func (e *Engine) isReady() { e.readyOnce.Do(func() { close(e.ready) }) }

// createCluster creates the rows of a new cluster and of this engine, if they are missing. On a
// recovered engine, it removes the lost ones.
func (e *Engine) createCluster(ctx context.Context) error {
	if err := e.store.Barrier(ctx); err != nil {
		return err
	}
	if err := e.removeLostEngines(ctx); err != nil {
		return err
	}
	keys, err := e.cfg.Folder.Keys()
	if err != nil || keys.Authority == nil {
		return err
	}
	now := timestamppb.Now()
	m := e.cfg.Folder.Membership()
	if e.store.View().Cluster() == nil {
		trust, err := enroll.NewTrust(keys.Certificate, keys.Authority, e.key)
		if err != nil {
			return err
		}
		_, err = e.store.Propose(ctx, &api.Command{Time: now, Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{
			Id: m.ClusterId, Name: m.ClusterName, Version: state.CommandSet, CreatedAt: now, Trust: trust,
		}}})
		if err != nil {
			return err
		}
	}
	if e.store.View().Node(e.id) == nil {
		n, err := enroll.FirstEngine(e.id, m.Name, e.address, keys.Node.Public())
		if err != nil {
			return err
		}
		_, err = e.store.Propose(ctx, &api.Command{Time: now, Kind: &api.Command_PutNode{PutNode: n}})
		if err != nil {
			return err
		}
	}
	return e.cfg.Folder.UpdateKeys(func(k *datadir.Keys) { k.Authority, k.Certificate = nil, nil })
}

// removeLostEngines removes the other engines of a cluster that was recovered from this one.
func (e *Engine) removeLostEngines(ctx context.Context) error {
	settings, err := e.cfg.Folder.Settings()
	if err != nil || !settings.Alone {
		return err
	}
	for _, n := range e.store.View().Nodes() {
		if n.Role != string(ca.Engine) || n.Id == e.id {
			continue
		}
		_, err := e.store.Propose(ctx, &api.Command{
			Time: timestamppb.Now(), Kind: &api.Command_RemoveNode{RemoveNode: &api.RemoveNode{Id: n.Id}},
		})
		if err != nil {
			return err
		}
	}
	settings.Alone = false
	return e.cfg.Folder.SetSettings(settings)
}
