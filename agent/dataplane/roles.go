package dataplane

import (
	"context"
	"os"
	"slices"
	"sync"
	"time"

	"orch/agent/dataplane/sockets"
	"orch/agent/dataplane/vip"
	"orch/engine/api"
	"orch/internal/wake"
)

// resetAfterRoles resets the connections through the name of a role whose task no longer has it, until ctx ends.
func (p *Plane) resetAfterRoles(ctx context.Context) {
	s := searcher{logger: p.cfg.Logger, warning: "connections may outlast the role of their task"}
	for {
		var again <-chan time.Time
		if len(s.unsettled) > 0 {
			again = time.After(resetPause)
		}
		select {
		case <-ctx.Done():
			return
		case <-p.RolesChanged():
		case <-again:
		}
		s.search(p.AfterRoles(s.unsettled), func(n *api.Namespace) (waits bool, err error) {
			all, err := vip.Connections(n.Virtuals)
			all = slices.DeleteFunc(all, func(c vip.Connection) bool { return p.HasRole(c.Virtual(), c.Target) })
			if err != nil || len(all) == 0 {
				return false, err
			}
			p.cfg.Logger.Info("resetting connections whose role has ended", "task", n.Task, "connections", len(all))
			return false, vip.Reset(all)
		})
	}
}

// probeHolders finds out which holders of roles are lost while the engine can't tell, until ctx ends. So clients don't
// have to wait for an election or for reschedule_after, nor hang on a node that is cut off.
func (p *Plane) probeHolders(ctx context.Context) {
	for ctx.Err() == nil {
		doubted := p.Doubted()
		silent := map[string]bool{}
		var mu sync.Mutex
		var probes sync.WaitGroup
		for path, addresses := range doubted {
			probes.Go(func() {
				found := p.silentFrom(ctx, path, addresses)
				mu.Lock()
				defer mu.Unlock()
				for address := range found {
					silent[address] = true
				}
			})
		}
		probes.Wait()
		if ctx.Err() != nil {
			return
		}
		p.SetSilent(silent)
		if len(doubted) > 0 {
			wake.Sleep(ctx, resetPause)
			continue
		}
		select {
		case <-ctx.Done():
		case <-p.DoubtsChanged():
		}
	}
}

// silentFrom returns the addresses that don't answer a probe from a namespace, as keys.
func (p *Plane) silentFrom(ctx context.Context, path string, addresses []string) (silent map[string][]string) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	targets := map[string][]string{}
	for _, a := range addresses {
		targets[a] = []string{a}
	}
	err := sockets.InNamespace(path, func() (err error) {
		silent, err = unreached(ctx, targets, smallestPacket)
		return err
	})
	// If the sending task has ended, it lost its own network during the probe, and the silence proves nothing.
	if _, statErr := os.Stat(path); statErr != nil {
		return nil
	}
	if err != nil {
		p.cfg.Logger.Warn("cannot probe the tasks that have roles; retrying", "error", err)
	}
	return silent
}
