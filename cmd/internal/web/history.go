package web

import (
	"context"
	"maps"
	"net/url"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/load"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/internal/span"
)

// longHistoryEvery is how often a page asks for a history of a day or more. Nodes add to it every five minutes.
const longHistoryEvery = time.Minute

// chartRange is a choice of how far back the charts of a page go.
type chartRange struct {
	name  string // in the address, and on its link
	last  time.Duration
	steps uint32 // 0: it is the last hour, which nodes have in memory
}

var chartRanges = []chartRange{
	{"1h", time.Hour, 0}, {"24h", 24 * time.Hour, 144}, {"7d", 7 * 24 * time.Hour, 168}, {"30d", api.HistoryKept, 180},
}

// longHistory is the range that a page's address has chosen, and the nodes' history for it.
type longHistory struct {
	path   string
	query  url.Values
	chosen chartRange
	report polled[api.GetHistoryResponse]
}

func newLongHistory(path string, q url.Values) *longHistory {
	h := &longHistory{path: path, query: q, chosen: chartRanges[0]}
	for _, r := range chartRanges {
		if r.name == q.Get("range") {
			h.chosen = r
		}
	}
	return h
}

// isChosen reports whether the page shows more than the last hour.
func (h *longHistory) isChosen() bool { return h.chosen.steps > 0 }

// choices returns the links to all ranges.
func (h *longHistory) choices() *tree.Element {
	type choice struct {
		link
		IsCurrent bool
	}
	return element("ranges", "chart-ranges", mapped(chartRanges, func(r chartRange) choice {
		q := url.Values{}
		maps.Copy(q, h.query)
		q.Set("range", r.name)
		return choice{link{Text: r.name, Address: h.path + "?" + q.Encode() + "#ranges"}, r == h.chosen}
	}))
}

// charts returns what draw makes of the history, with a notice about the nodes that it lacks. draw returns no charts
// if nothing was recorded. The request only needs its subject.
func (h *longHistory) charts(
	ctx context.Context, client clients.Cluster, request *api.GetHistoryRequest,
	draw func(*api.GetHistoryResponse) []*tree.Element,
) *tree.Element {
	request.Last = durationpb.New(h.chosen.last)
	request.MaxSteps = h.chosen.steps
	frame := func(items ...*tree.Element) *tree.Element { return group("history", "history", items...) }
	r, err := h.report.get(ctx, longHistoryEvery, firstWait, clients.Bind(client.GetHistory, request))
	if err != nil {
		return frame(failedPart("history", err))
	}
	if r == nil {
		return frame(card{}.element("history:waiting", empty{Title: "Asking the nodes …"}.element("history:wait")))
	}
	omissions := omissionsNotice(r).element("history:omissions")
	charts := draw(r)
	if len(charts) == 0 {
		return frame(omissions, card{}.element("history:none", noRecords(r).element("history:empty")))
	}
	items := []*tree.Element{omissions, element("history:key", "service-silent", historyKey(r))}
	return frame(append(items, charts...)...)
}

// omissionsNotice names the nodes whose records a history lacks. It is zero if there are none.
func omissionsNotice(r *api.GetHistoryResponse) notice {
	sentences := load.Omissions(r)
	if len(sentences) == 0 {
		return notice{}
	}
	title := link{Text: "The history is incomplete"}
	return notice{Tone: warn, Title: title, Text: []string{strings.Join(sentences, " ")}}
}

// noRecords stands in for the charts of an empty history.
func noRecords(r *api.GetHistoryResponse) empty {
	if len(r.Silent) > 0 { // those nodes may well have records, so waiting for new ones is the wrong advice
		return empty{Title: "No records have arrived", Text: "Each node keeps its own history."}
	}
	return empty{Title: "No records were found for this time", Text: "Nodes add one every five minutes."}
}

// historyKey explains how to read the charts of a history, which has one service or one node.
func historyKey(r *api.GetHistoryResponse) string {
	key := "Each point covers " + span.Format(r.Step.AsDuration()) + ". A line is interrupted where there is no data."
	if len(r.Services) == 0 {
		return key
	}
	service := r.Services[0]
	if len(service.Marks) > 0 {
		key += " Vertical lines mark releases (#) and other changes of the version."
	}
	if service.Total.GetPartial() {
		key += " In shaded steps, a node's records are missing, so the figures may be wrong."
	}
	return key
}
