package dataplane

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/sockets"
	"orch/agent/dataplane/vip"
	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// resetPause is the shortest pause between two searches for connections to lost tasks.
	resetPause = time.Second
	// resetsAtOnce is how many namespaces are searched at the same time. Each needs a thread while it probes.
	resetsAtOnce = 64
)

// resetLost resets the connections from this node's tasks to lost tasks, until ctx ends.
func (p *Plane) resetLost(ctx context.Context) {
	var before endpoints.Presence
	s := searcher{logger: p.cfg.Logger, warning: "connections to lost tasks may hang until they time out"}
	for wake.Sleep(ctx, resetPause) {
		if len(s.unsettled) == 0 { // otherwise their search is repeated without a change
			select {
			case <-ctx.Done():
				return
			case <-p.PresenceChanged():
			}
		}
		now := p.Presence()
		s.search(now.Affected(before, s.unsettled), func(n *api.Namespace) (bool, error) {
			return p.resetLostIn(ctx, n, now)
		})
		before = now
	}
}

// searcher searches namespaces for connections to reset.
type searcher struct {
	logger    *slog.Logger
	warning   string          // the message with which errors are logged
	logged    string          // the latest error, which isn't logged twice
	unsettled map[string]bool // tasks whose namespaces have to be searched again
}

// search calls reset in each namespace, and replaces s.unsettled with the tasks to search again: those for which reset
// has left connections undecided (waits), or has failed in a way that a retry may fix.
func (s *searcher) search(namespaces []*api.Namespace, reset func(*api.Namespace) (waits bool, err error)) {
	s.unsettled = map[string]bool{}
	var mu sync.Mutex
	var work errgroup.Group
	work.SetLimit(resetsAtOnce)
	for _, n := range namespaces {
		work.Go(func() error {
			var waits bool
			err := sockets.InNamespace(n.Path, func() (err error) {
				waits, err = reset(n)
				return err
			})
			if errors.Is(err, os.ErrNotExist) { // the task has ended
				return nil
			}
			isRetryable := err != nil && !errors.Is(err, errors.ErrUnsupported)
			if waits || isRetryable {
				mu.Lock()
				defer mu.Unlock()
				s.unsettled[n.Task] = true
			}
			return err
		})
	}
	if err := work.Wait(); err != nil && err.Error() != s.logged {
		s.logged = err.Error()
		s.logger.Warn(s.warning, "error", err)
	}
}

// resetLostIn resets the connections of the calling thread's namespace to tasks that are absent and don't answer a
// probe. A task whose agent is away is absent, too, but its connections work. waits reports whether such
// connections remain, which have to be probed again.
func (p *Plane) resetLostIn(ctx context.Context, n *api.Namespace, known endpoints.Presence) (waits bool, err error) {
	all, err := vip.Connections(n.Virtuals)
	all = slices.DeleteFunc(all, func(c vip.Connection) bool { return known.Has(c.Target) })
	if err != nil || len(all) == 0 {
		return false, err
	}
	absent := map[string][]string{}
	for _, c := range all {
		absent[c.Target] = []string{c.Target}
	}
	probing, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	silent, err := unreached(probing, absent, smallestPacket)
	if err != nil || ctx.Err() != nil || len(silent) == 0 {
		return true, err
	}
	known = p.Presence() // a task may have come back during the probe
	var lost []vip.Connection
	for _, c := range all {
		if silent[c.Target] != nil && !known.Has(c.Target) {
			lost = append(lost, c)
		}
	}
	if len(lost) > 0 {
		p.cfg.Logger.Info("resetting connections to lost tasks", "task", n.Task, "connections", len(lost))
	}
	waits = len(lost) < len(all)
	return waits, vip.Reset(lost)
}
