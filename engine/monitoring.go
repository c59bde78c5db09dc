package engine

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/control/loop"
	"orch/engine/monitor/event"
	"orch/engine/monitor/examiner"
	"orch/engine/monitor/metrics"
	"orch/engine/monitor/problem"
)

// newExporter returns the exporter of this engine's metrics and, while it leads, of the cluster's.
func (e *Engine) newExporter() *metrics.Exporter {
	own := func() metrics.Engine {
		return metrics.Engine{
			Version: e.cfg.Version, Leads: e.store.Leads(), Unfit: e.Member.WhyUnfit(),
			Contact: e.store.LeaderContact(), Term: e.store.Term(), Applied: e.store.Applied(),
			Committed: e.store.Committed(), Stall: e.store.Stalled(), Timings: &e.timings,
		}
	}
	cluster := func(ctx context.Context) *metrics.Cluster {
		if !e.serving.Load() {
			return nil
		}
		v := e.store.View()
		usage := clusterapi.Usage(ctx, v, e.dispatcher, &api.UsageQuery{})
		return &metrics.Cluster{View: v, Usage: usage, Findings: e.examiner.Findings()}
	}
	return metrics.New(own, cluster, e.cfg.Logger)
}

// serveReadiness answers with status 200 if this engine leads or knows the leader and its host's agent is connected,
// else with 503 and the reason. As anyone may ask, that names no hosts.
func (e *Engine) serveReadiness(w http.ResponseWriter, _ *http.Request) {
	switch {
	case !e.serving.Load() && e.Member.OtherLeader() == "":
		http.Error(w, "this engine neither leads nor knows the leader", http.StatusServiceUnavailable)
	case e.cfg.Connected != nil && !e.cfg.Connected():
		http.Error(w, "this host's agent is not connected to the leader", http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, "ok")
	}
}

// newExaminer returns the loop that examines the cluster through the handlers of its API.
func (e *Engine) newExaminer(server *clusterapi.Server) *examiner.Loop {
	history := func() []*api.Event {
		all, _, _ := e.history.Since(0)
		return all
	}
	return &examiner.Loop{Cluster: server, Store: e.store, History: history, Note: e.noteEvent, Logger: e.cfg.Logger}
}

// isAcknowledged reports whether an event only repeats a problem that an operator has acknowledged.
func (e *Engine) isAcknowledged(added *api.Event) bool {
	return problem.RepeatsAcknowledged(added, e.store.View().Acknowledgements)
}

// warnEvery is the time between two searches for risks.
const warnEvery = 15 * time.Second

// warn adds risks, such as a certificate near its end, to the events until ctx ends.
func (e *Engine) warn(ctx context.Context, r *loop.Run) error {
	warnings := event.Warnings{Open: e.key.Open}
	for r.Sleep(ctx, warnEvery) {
		for _, w := range warnings.Next(e.store.View(), time.Now()) {
			e.noteEvent(w)
		}
	}
	return nil
}

// noteEvent adds an event to the history, even if an equal one is recent.
func (e *Engine) noteEvent(added *api.Event) {
	const dropRepeats = false
	e.history.Note(dropRepeats, added)
}
