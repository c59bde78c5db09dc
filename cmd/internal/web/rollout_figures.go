package web

import (
	"context"
	"maps"
	"slices"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/load"
	"orch/cmd/internal/web/chart"
	"orch/engine/api"
)

// trafficFigure is a measure of the traffic during the last minute.
type trafficFigure struct {
	Label, Value string
	Tone         tone // "": none
}

// trafficFigures returns the requests, errors and latency of a service or a version. Every page gets them from here.
func trafficFigures(h load.TrafficHistory) []trafficFigure {
	const badErrorPercent = 1
	requests := trafficFigure{Label: "Requests", Value: "–"}
	errorRate := trafficFigure{Label: "Errors", Value: "–"}
	latency := trafficFigure{Label: "Latency (p99)", Value: "–"}
	s := h.LastMinute
	if len(h.Requests) > 0 {
		requests.Value = chart.PerSecond.Format(s.Requests)
	}
	if s.Requests > 0 { // without requests, these are undefined and not zero
		errorRate.Value = chart.Percent.Format(s.Errors)
		latency.Value = chart.Seconds.Format(s.P99)
	}
	if s.Errors >= badErrorPercent {
		errorRate.Tone = bad
	}
	return []trafficFigure{requests, errorRate, latency}
}

// comparison is the traffic of both versions of a rollout.
type comparison struct {
	Old, New []trafficFigure
	Note     string // what is missing
}

// compareVersions returns nil unless a rollout waits to be promoted. usage is nil until the nodes have responded.
func compareVersions(r *api.Rollout, usage *api.GetUsageResponse, err error) *comparison {
	switch {
	case !rolloutAwaitsSignal(r):
		return nil
	case err != nil:
		return &comparison{Note: "Errors and latency are unknown: " + clients.Explain(err)}
	case usage == nil:
		return &comparison{Note: "Loading errors and latency…"}
	}
	c := &comparison{Note: "There are no HTTP requests to compare yet. "}
	if all := load.TrafficByVersion(usage, r.ServiceId); len(all) > 0 {
		c = &comparison{Old: trafficFigures(all[r.FromVersion]), New: trafficFigures(all[r.ToVersion])}
	}
	if missing := slices.AppendSeq(load.NodesWithoutTraffic(usage), maps.Keys(usage.Silent)); len(missing) > 0 {
		c.Note += "These nodes did not report their traffic: " + someIDs(missing) + "."
	}
	return c
}

// canaryTraffic has the usage of the services on a page that wait to be promoted, by their ids. It is requested in the
// background, so that a silent node doesn't hold up the page.
type canaryTraffic map[string]*polled[api.GetUsageResponse]

// compare is compareVersions with the newest usage. r may be nil.
func (t canaryTraffic) compare(ctx context.Context, c clients.Cluster, r *api.Rollout) *comparison {
	id, maxWait := r.GetServiceId(), firstWait
	if !rolloutAwaitsSignal(r) {
		delete(t, id)
		return nil
	}
	if t[id] == nil {
		t[id] = &polled[api.GetUsageResponse]{}
	}
	if len(t) > shownNotices {
		maxWait = 0 // the waits for many canaries would add up
	}
	request := &api.GetUsageRequest{Service: id, History: true}
	usage, err := t[id].get(ctx, historyEvery, maxWait, clients.Bind(c.GetUsage, request))
	return compareVersions(r, usage, err)
}
