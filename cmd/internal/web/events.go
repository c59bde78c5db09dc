package web

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"net/url"
	"slices"
	"strings"

	"orch/cmd/internal/render"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/spec"
)

// eventsPerPage is the length of a page of events, and of the audit log.
const eventsPerPage = 30

// events is the view of what has happened, newest first. An older page is addressed by its first event, so new events
// don't shift it.
func (s *session) events(q url.Values) content {
	if q.Get("tab") == "audit" {
		return s.audit(q)
	}
	filter, from := eventFilterOf(q), q.Get("from")
	var all []listedEvent
	start := -1 // the index in all of the page's first event, once that is found
	return func(_ context.Context, cs *clusterState) (*tree.Element, error) {
		if from == "" {
			all, start = filter.apply(cs.events), 0
		} else if start < 0 { // once found, they stay, even when the watcher drops them
			all = filter.apply(cs.events)
			start = slices.IndexFunc(all, func(e listedEvent) bool { return e.id == from })
		}
		list := table{Columns: []string{"Event", "Time", "About", "Message"}, Empty: filter.empty()}
		list.Class = "event-list"
		var rows []row
		var pages pager
		if from != "" {
			pages.Previous = link{"Newer", filter.address("")}
		}
		if start < 0 {
			list.Empty = empty{Title: "These events are no longer kept", Text: "Newer events have replaced them."}
		} else {
			end := min(start+eventsPerPage, len(all))
			rows = cs.eventRows(all[start:end])
			// Closer to the top, "Newer" keeps leading to the newest page, which follows new events.
			if start > eventsPerPage {
				pages.Previous.Address = filter.address(all[start-eventsPerPage].id)
			}
			if end < len(all) {
				pages.Next = link{"Older", filter.address(all[end].id)}
			}
		}
		head := heading{Title: "Events"}
		if filter.Stack != "" {
			head.Title += " in stack " + filter.Stack
		}
		return pageOf(
			head.element(), eventTabs(cs, false), filter.form(cs), list.element("list", rows),
			pages.element("pages"),
		), nil
	}
}

// eventTabs returns the choice between events and the audit log, which only admins have.
func eventTabs(cs *clusterState, isAudit bool) *tree.Element {
	if !cs.may("audit") {
		return nil
	}
	return element("tabs", "event-tabs", isAudit)
}

// eventFilter selects events. Its zero value selects all.
type eventFilter struct {
	Stack, Kind, Text string
	OnlyProblems      bool
}

func eventFilterOf(q url.Values) eventFilter {
	return eventFilter{q.Get("stack"), q.Get("kind"), strings.TrimSpace(q.Get("text")), q.Get("problems") != ""}
}

// address returns the address of the page that starts at an event, or of the newest page.
func (f eventFilter) address(from string) string {
	q := url.Values{"stack": {f.Stack}, "kind": {f.Kind}, "text": {f.Text}, "from": {from}}
	if f.OnlyProblems {
		q.Set("problems", "on")
	}
	maps.DeleteFunc(q, func(_ string, values []string) bool { return values[0] == "" })
	return strings.TrimSuffix("/events?"+q.Encode(), "?")
}

func (f eventFilter) matches(e *api.Event) bool {
	if f.Stack != "" && e.Stack != f.Stack {
		return false
	}
	if f.Kind != "" && eventKind(e) != f.Kind {
		return false
	}
	if f.OnlyProblems && !eventTone(e.Type).needsAttention() {
		return false
	}
	text := strings.Join([]string{
		e.Type, spec.ServiceID(e.Stack, e.Service), e.Task, e.Node, e.Volume, spec.EventText(e),
	}, " ")
	return strings.Contains(strings.ToLower(text), strings.ToLower(f.Text))
}

// listedEvent is an event with an id that doesn't depend on its position.
type listedEvent struct {
	*api.Event
	id string
}

// apply returns the events that match, newest first.
func (f eventFilter) apply(events []*api.Event) (all []listedEvent) {
	seen := map[uint64]int{} // counts identical events, which would otherwise get the same id
	for _, e := range events {
		if f.matches(e) {
			h := fnv.New64a()
			fmt.Fprintln(h, e.Time.AsTime().UnixNano(), e.Type, e.Stack, e.Service, e.Task, e.Node, e.Volume, e.Message)
			sum := h.Sum64()
			all = append(all, listedEvent{e, fmt.Sprintf("%x-%d", sum, seen[sum])})
			seen[sum]++
		}
	}
	slices.Reverse(all)
	return all
}

func (f eventFilter) empty() empty {
	if f == (eventFilter{}) {
		return empty{Title: "No events yet", Text: "Changes to releases, tasks and nodes appear here."}
	}
	return empty{Title: "No events match", Text: fmt.Sprintf("The filter covers the last %d events.", maxEvents)}
}

func (f eventFilter) form(cs *clusterState) *tree.Element {
	stacks, kinds := map[string]bool{f.Stack: true}, map[string]bool{f.Kind: true}
	for _, st := range cs.stacks {
		stacks[st.Stack] = true
	}
	for _, e := range cs.events {
		stacks[e.Stack], kinds[eventKind(e)] = true, true
	}
	delete(stacks, "")
	delete(kinds, "")
	return element("filter", "event-filter", struct {
		eventFilter
		Stacks, Kinds []string
		IsSet         bool
	}{f, slices.Sorted(maps.Keys(stacks)), slices.Sorted(maps.Keys(kinds)), f != eventFilter{}})
}

func eventKind(e *api.Event) string {
	kind, _, _ := strings.Cut(e.Type, ".")
	return kind
}

// eventTone returns the tone of a type of event. What is only news has no color.
func eventTone(eventType string) tone {
	_, what, _ := strings.Cut(eventType, ".")
	switch what {
	case "failed", "lost", "down", "runtime_down", "damaged", "raised", "refuted", "needs_operator", "missing",
		"mismatched", "outdated", "split", "stranded", "unreachable", "other_writer":
		return bad
	case "unready", "cut", "rollback", "rolled_back", "paused", "missed", "late", "expiring", "at_risk", "unowned",
		"wait_signal", "move_waiting", "abandoned":
		return warn
	case "succeeded", "running", "ready", "complete", "up", "runtime_up", "joined", "rejoined", "repaired", "issued",
		"found", "ended", "late_ended":
		return good
	case "started", "starting", "resumed":
		return busy
	}
	if strings.HasSuffix(what, "_failed") {
		return bad
	}
	return idle
}

func (s *clusterState) eventRows(events []listedEvent) (rows []row) {
	for _, e := range events {
		rows = append(rows, row{e.id, []cell{
			{State: badge{e.Type, eventTone(e.Type)}}, {Text: render.ClockTime(e.Time)}, s.eventSubject(e.Event),
			{Text: spec.EventText(e.Event)},
		}})
	}
	return rows
}

// eventSubject returns what an event is about. It is a link only if that still exists.
func (s *clusterState) eventSubject(e *api.Event) cell {
	linked := func(kind, id string, exists bool) cell {
		if !exists {
			return cell{Text: id}
		}
		return cell{Text: id, Address: pathOf(kind, id)}
	}
	service := s.linkToService(spec.ServiceID(e.Stack, e.Service))
	switch {
	case e.Task != "" && taskNamed(s.tasks.Tasks, e.Task) != nil:
		return linked("task", e.Task, true)
	case e.Task != "" && e.Type == "task.failed" && s.stack(e.Stack) != nil: // its log outlives it
		return linked("task", e.Task, true)
	case e.Task != "":
		return cell{Links: []link{service, {Text: taskName(e.Task)}}}
	case e.Service != "":
		return cell{Links: []link{service}}
	case e.Stack != "":
		c := linked("stack", e.Stack, s.stack(e.Stack) != nil)
		c.Note = e.Volume
		return c
	}
	return linked("node", cmp.Or(e.Node, "cluster"), s.nodeNamed(e.Node) != nil)
}
