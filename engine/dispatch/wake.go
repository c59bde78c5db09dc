package dispatch

import (
	"context"
	"log/slog"
	"maps"
	"sync"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/control/scale"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/wake"
)

// maxWakeServices is how many services of one Wake are read. It is not a user's limit: the node asks again for the
// rest.
const maxWakeServices = 1000

// wakes wakes the sleeping services for which nodes hold requests. Sessions never wait for it. A service sleeps when
// autoscale has taken it to zero tasks. A node that gets a request for it holds the request, and sends a Wake.
type wakes struct {
	hasWork wake.Signal

	mu    sync.Mutex
	asked map[string]string // the name of the first node that asked, by service id, until the service is awake
}

// isWakeable reports whether a request would give a service a task.
func isWakeable(v state.View, service string) bool {
	svc := v.Service(service)
	return state.IsAsleep(svc) && !v.Idle(svc)
}

// put takes the message of a node, given by id.
func (w *wakes) put(v state.View, node string, m *api.Wake) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.asked == nil {
		w.asked = map[string]string{}
	}
	for _, id := range m.GetServices()[:min(len(m.GetServices()), maxWakeServices)] {
		if _, isAsked := w.asked[id]; !isAsked && isWakeable(v, id) {
			w.asked[id] = v.Node(node).GetName()
			w.hasWork.Set()
		}
	}
}

// run wakes services until ctx ends.
func (w *wakes) run(ctx context.Context, store loop.Store, log *slog.Logger) {
	w.mu.Lock()
	clear(w.asked) // of an earlier term; nodes that still wait ask again
	w.mu.Unlock()
	w.hasWork.Each(ctx, func() {
		w.mu.Lock()
		asked := maps.Clone(w.asked)
		w.mu.Unlock()
		failures := make(chan error, len(asked))
		var work sync.WaitGroup // the proposals share a write to the log
		for service, node := range asked {
			work.Go(func() {
				if err := w.propose(ctx, store, service, node); err != nil {
					failures <- err
				}
			})
		}
		work.Wait()
		if len(failures) > 0 {
			log.Debug("cannot wake a service; retrying", "error", <-failures)
			if wake.Sleep(ctx, retryPause) {
				w.hasWork.Set()
			}
		}
	})
}

// propose wakes a service if it is still asleep, and forgets it unless that fails.
func (w *wakes) propose(ctx context.Context, store loop.Store, service, node string) error {
	if isWakeable(store.View(), service) {
		c := scale.Wake(service, phrase.ScaleRequest(node))
		c.Time = timestamppb.Now()
		if _, err := store.Propose(ctx, c); err != nil {
			return err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.asked, service)
	return nil
}
