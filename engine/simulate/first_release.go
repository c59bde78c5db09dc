package simulate

import (
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// First returns the events of a first release in a cluster of one host, in an operator's words, and
// its result: "succeeded after 10s", or what keeps it from ending. All tasks work; jobs succeed.
func First(from Source) (events []string, result string, err error) {
	w := New()
	w.JobsEnd, w.Prober = true, PassingProber{}
	const plenty = 1 << 50
	host := &api.Node{Id: "host", Facts: &api.NodeFacts{
		Hostname: "host", Os: "linux", Arch: "amd64", CpusMilli: plenty, Memory: plenty,
	}}
	if err := w.NodeUp(host); err != nil {
		return nil, "", err
	}
	w.Committed = func(_ state.View, deltas []state.Delta) error {
		for _, d := range deltas {
			if text := w.Describe(d); text != "" {
				events = append(events, strings.Split(text, "\n")...)
			}
		}
		return nil
	}
	r, err := w.ApplySource(from, "run")
	if err != nil {
		return nil, "", err
	}
	started := w.Now
	for {
		if err := w.Settle(); err != nil {
			return nil, "", err
		}
		next := w.nextWake()
		rel := w.State.View().Release(from.Spec.Name, r.Release)
		switch {
		case rel.GetOutcome() == api.OutcomeSucceeded:
			return events, fmt.Sprintf("succeeded after %s", w.Now.Sub(started)), nil
		case rel.GetOutcome() != "" || next.IsZero() || next.Sub(started) > time.Hour:
			return events, "doesn't succeed: " + w.whyUnfinished(rel), nil
		}
		w.Now = next
	}
}
