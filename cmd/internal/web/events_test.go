package web

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"orch/engine/api"
)

// olderPage returns the address of the next page of a list, or "".
func olderPage(page string) string {
	if m := regexp.MustCompile(`rel="next" href="([^"]*)"`).FindStringSubmatch(page); m != nil {
		return m[1]
	}
	return ""
}

func TestEventFilters(t *testing.T) {
	p := newStackPage(t)
	p.cs.events = []*api.Event{
		{Type: "task.failed", Stack: "shop", Service: "web", Task: "shop/web.1#1", Message: "Out of memory"},
		{Type: "task.stopped", Stack: "shop", Service: "web", Task: "shop/web.9#1", Message: evil},
		{Type: "stack.removed", Stack: "gone"},
		{Type: "stack.removed", Stack: "gone"},
		{Type: "service.removed", Stack: "shop", Service: "old"},
		{Type: "node.down", Node: "lost"},
	}
	p.has(p.open("/events")(), `bad">task.failed`, `href="/task/shop/web.1%231"`, "!/task/shop/web.9", "!/stack/gone",
		"!/service/shop/old", "!/node/lost", "!Audit log")
	for query, want := range map[string]int{
		"stack=shop": 3, "kind=task": 2, "problems=on": 2, "text=OF+mem": 1, "stack=shop&problems=on": 1, "kind=x": 0,
	} {
		if got := strings.Count(p.open("/events?"+query)(), "<tr id="); got != want {
			t.Errorf("%s: got %d events, want %d", query, got, want)
		}
	}
}

func TestOlderEventsStay(t *testing.T) {
	p := newStackPage(t)
	add := func(n int) {
		for range n {
			message := fmt.Sprintf("(%d)", len(p.cs.events))
			p.cs.events = append(p.cs.events, &api.Event{Type: "task.ready", Stack: "shop", Message: message})
		}
	}
	add(70)
	address := olderPage(p.open("/events?stack=shop")())
	p.has(address, "stack=shop")
	add(5)
	show := p.open(address)
	before := show()
	p.has(before, "!(40)", "(39)", "(10)", "!(9)")
	p.cs.events = p.cs.events[50:]
	if after := show(); after != before {
		t.Errorf("the page has changed to %s", after)
	}
	p.has(p.open(address)(), "no longer kept")
}

func TestAuditPages(t *testing.T) {
	p := newStackPage(t)
	p.has(p.open("/events?tab=audit")(), "only admins")
	p.cs.info.Role, p.client.audited = api.RoleAdmin, 65
	var lengths []int
	for address := "/events?tab=audit"; address != ""; p.client.audited++ {
		page := p.open(address)()
		lengths, address = append(lengths, strings.Count(page, "<tr id=")), olderPage(page)
	}
	if got := fmt.Sprint(lengths); got != "[30 30 5]" {
		t.Errorf("the pages have %s entries", got)
	}
}
