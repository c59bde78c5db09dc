package web

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// audit is the view of what operators did, newest first. An older page has the entries before a number.
func (s *session) audit(q url.Values) content {
	const address = "/events?tab=audit"
	before, _ := strconv.ParseUint(q.Get("before"), 10, 63) // anything else selects the newest page
	// One entry more than a page tells whether there are older ones.
	request := &api.AuditRequest{Most: eventsPerPage + 1}
	if before > 0 {
		const count = eventsPerPage + 1
		request.From = max(before, count+1) - count // at least 1, because 0 selects the newest entries
	}
	var entries []*api.AuditEntry
	return func(ctx context.Context, cs *clusterState) (*tree.Element, error) {
		if !cs.may("audit") {
			return nil, connect.NewError(connect.CodePermissionDenied, errors.New("only admins may read the audit log"))
		}
		if before == 0 || entries == nil { // older pages never change, so they are fetched once
			r, err := clients.Call(ctx, s.client.Audit, request)
			if err != nil {
				return nil, err
			}
			isTooNew := func(e *api.AuditEntry) bool { return before > 0 && e.Number >= before }
			entries = slices.DeleteFunc(r.Entries, isTooNew)
			slices.Reverse(entries)
		}
		var pages pager
		if before > 0 {
			pages.Previous = link{"Newest", address}
		}
		if len(entries) > eventsPerPage {
			pages.Next = link{"Older", fmt.Sprintf("%s&before=%d", address, entries[eventsPerPage-1].Number)}
		}
		var rows []row
		for _, e := range entries[:min(len(entries), eventsPerPage)] {
			rows = append(rows, row{fmt.Sprint(e.Number), []cell{
				{Text: e.Did, Note: e.Detail}, {Text: e.About}, {Text: e.By, Note: e.From},
				{Text: dayAndSecond(e.Time)},
			}})
		}
		list := table{
			Columns: []string{"Action", "About", "Operator", "Time"},
			Empty:   empty{Title: "No entries", Text: "The audit log records every change that an operator makes."},
		}
		return pageOf(
			heading{Title: "Events"}.element(), eventTabs(cs, true), list.element("audit", rows),
			pages.element("pages"),
		), nil
	}
}
