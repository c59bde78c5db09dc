package web

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// historyCluster has a history, or is too old for one if that is nil.
type historyCluster struct {
	*cluster
	history *api.GetHistoryResponse
}

func (c historyCluster) GetHistory(
	context.Context, *connect.Request[api.GetHistoryRequest],
) (*connect.Response[api.GetHistoryResponse], error) {
	if c.history == nil {
		return nil, connect.NewError(connect.CodeUnimplemented, errors.New("no such method"))
	}
	return connect.NewResponse(c.history), nil
}

func renderHistory(t *testing.T, r *api.GetHistoryResponse, draw func(*api.GetHistoryResponse) []*tree.Element) string {
	var page string
	synctest.Test(t, func(t *testing.T) {
		h := newLongHistory("/service/shop/web", map[string][]string{"range": {"7d"}, "grep": {evil}})
		charts := h.charts(t.Context(), historyCluster{history: r}, &api.GetHistoryRequest{}, draw)
		page = pageOf(h.choices(), charts).Render()
	})
	for _, bad := range []string{"<script", "\x1b", "\u202e", "template:", "NaN"} {
		require.NotContains(t, page, bad)
	}
	return page
}

func TestHistoryCharts(t *testing.T) {
	from := time.Date(2026, 3, 10, 0, 0, 0, 0, time.UTC)
	point := func(step uint32) *api.ServicePoint {
		return &api.ServicePoint{
			Step: step, Tasks: 1, TaskMemoryPeak: 8 << 20, Requests: 1, LatencyP95Seconds: 1, Partial: step >= 2,
		}
	}
	r := &api.GetHistoryResponse{
		From: timestamppb.New(from), Step: durationpb.New(24 * time.Hour), Steps: 4,
		Silent: map[string]string{"n2": evil},
		Nodes:  []*api.HostHistory{{Points: []*api.HostPoint{{Seconds: 1, Disks: []*api.DiskPoint{{Path: evil}}}}}},
		Services: []*api.ServiceHistory{{
			Points: []*api.ServicePoint{point(0), point(2), point(3)}, Total: point(2),
			Versions: []*api.VersionSummary{{Version: evil, Total: point(0)}},
			Marks:    []*api.HistoryMark{{At: timestamppb.New(from.Add(time.Hour)), Release: 7, Cause: evil}},
		}},
	}
	page := renderHistory(t, r, serviceHistoryCharts)
	require.Contains(t, page, `d="M12.5 0.0h0M62.5 0.0h0L87.5 0.0"`, "the gap interrupts the peaks of memory")
	require.Equal(t, 6, strings.Count(page, `class="band" x="50.0%" width="50.0%"`))
	require.Equal(t, 6, strings.Count(page, ">#7<"))
	require.Contains(t, page, "The history of node n2 is missing")
	require.Contains(t, page, `aria-current="true">7d<`)

	require.Contains(t, renderHistory(t, r, hostHistoryCharts), "Disk &lt;script")
	require.Contains(t, renderHistory(t, &api.GetHistoryResponse{}, hostHistoryCharts), "No records were found")
	require.Contains(t, renderHistory(t, nil, hostHistoryCharts), "needs a newer orch")
}

// fourDays returns a history with a step for each day from March 10 on.
func fourDays() *api.GetHistoryResponse {
	from := time.Date(2026, 3, 10, 0, 0, 0, 0, time.Local)
	return &api.GetHistoryResponse{From: timestamppb.New(from), Step: durationpb.New(24 * time.Hour), Steps: 4}
}

func TestWhenAVersionWasFirstSeen(t *testing.T) {
	r := fourDays()
	released := func(day, hour int) []*api.HistoryMark {
		at := time.Date(2026, 3, day, hour, 23, 0, 0, time.Local)
		return []*api.HistoryMark{{At: timestamppb.New(at), Release: 7, Version: "a"}}
	}
	for name, c := range map[string]struct {
		step  uint32
		marks []*api.HistoryMark
		want  string
	}{
		"released in its first step":     {step: 1, marks: released(11, 14), want: ">Mar 11 14:23<"},
		"released in the range's first":  {step: 0, marks: released(10, 14), want: ">Mar 10 14:23<"},
		"its rollout had to wait":        {step: 2, marks: released(11, 14), want: "Mar 12 00:00 and Mar 13 00:00"},
		"it ran before its kept release": {step: 1, marks: released(13, 14), want: "Mar 11 00:00 and Mar 12 00:00"},
		"it may be older than the range": {step: 0, want: "before Mar 11 00:00"},
		"the step isn't over":            {step: 3, want: "after Mar 13 00:00"},
	} {
		version := &api.VersionSummary{Version: "a", Release: 7, Total: &api.ServicePoint{Step: c.step}}
		h := &api.ServiceHistory{Versions: []*api.VersionSummary{version}, Marks: c.marks}
		require.Contains(t, versionSummaries(r, h).Render(), c.want, name)
	}
}

func TestHistoryWithMissingParts(t *testing.T) {
	p := stackPage{T: t}
	silent := fourDays()
	silent.Silent = map[string]string{"n1": "it is down"}
	p.has(renderHistory(t, silent, hostHistoryCharts), "it is down", "!No records were found for this time")

	// All requests have failed for lack of a task, so no version was active.
	failing := fourDays()
	point := &api.ServicePoint{Requests: 1, Failures: 1}
	failing.Services = []*api.ServiceHistory{{Points: []*api.ServicePoint{point}, Total: point}}
	p.has(renderHistory(t, failing, serviceHistoryCharts), "Tasks", "!Versions")
}
