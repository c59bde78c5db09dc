package together

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/metrics"
	"orch/engine/verdict"
)

// checkViews compares the real views with the entries of verdict.Table. It runs after each line of a script.
func (c *cluster) checkViews() {
	if !c.checksViews || c.fault != nil {
		return
	}
	stacks := c.statuses()
	concerns := map[string]concern{}
	for _, stack := range stacks {
		concerns[stack.Stack] = concernOfStack(stack, c.Now)
	}
	// Views are slow, and many lines change nothing that they show, as when a command is refused.
	isSame := func(a, b *api.StackStatus) bool { return proto.Equal(a, b) }
	if slices.EqualFunc(stacks, c.viewed, isSame) && maps.Equal(concerns, c.viewedConcerns) {
		return
	}
	c.viewed = stacks
	c.viewedConcerns = concerns

	ctx, cancel := context.WithCancel(clients.WithClient(context.Background(), c.client(admin)))
	defer cancel()
	c.checkStatus(ctx, stacks)
	c.checkMetrics(ctx, stacks)
	c.checkDoctor(ctx, stacks, concerns)
	c.checkBadges(ctx)
}

func (c *cluster) statuses() (all []*api.StackStatus) {
	v := c.State.View()
	judge := verdict.NewJudge(v, c.Now)
	for _, row := range v.Stacks() {
		all = append(all, judge.Stack(row.Name))
	}
	return all
}

func (c *cluster) checkStatus(ctx context.Context, stacks []*api.StackStatus) {
	status := func(args ...string) string {
		var out strings.Builder
		c.check(execute(ctx, append([]string{"status"}, args...), &out))
		return out.String()
	}
	expect := func(output, name, want string) {
		if stateInTable(output, name) != want {
			c.failf("orch status differs from the table: %s must be %q in\n%s", name, want, output)
		}
	}
	overview := status()
	for _, stack := range stacks {
		want := verdict.OfStack(stack).Entry().State
		expect(overview, stack.Stack, want)
		details := status(stack.Stack)
		if !strings.HasPrefix(details, fmt.Sprintf("Stack %s, release %d: %s", stack.Stack, stack.Release, want)) {
			c.failf("orch status differs from the table: the stack must be %q in\n%s", want, details)
		}
		for _, s := range stack.Services {
			expect(details, s.Name, verdict.ServiceState(stack, s))
		}
	}
}

var columnGap = regexp.MustCompile(`\s{2,}`)

// stateInTable returns the column STATE of a stack or a service, which is the third in both tables.
func stateInTable(output, name string) string {
	for line := range strings.SplitSeq(output, "\n") {
		if strings.HasPrefix(line, name+"  ") {
			return columnGap.Split(line, 4)[2]
		}
	}
	return ""
}

func (c *cluster) checkMetrics(ctx context.Context, stacks []*api.StackStatus) {
	exporter := metrics.New(
		func() metrics.Engine { return metrics.Engine{Leads: true} },
		func(context.Context) *metrics.Cluster {
			return &metrics.Cluster{View: c.State.View(), Usage: &api.GetUsageResponse{}}
		},
		slog.New(slog.DiscardHandler))
	text, err := exporter.Text(ctx)
	c.check(err)
	current := map[string][]string{} // the states with the value 1, by the rest of their series
	for line := range strings.SplitSeq(string(text), "\n") {
		series, rest, _ := strings.Cut(line, `,state="`)
		if state, isSet := strings.CutSuffix(rest, `"} 1`); isSet {
			current[series] = append(current[series], state)
		}
	}
	expect := func(series, want string) {
		if !slices.Equal(current[series], []string{want}) {
			c.failf("a metric differs from the verdict: %s} is %q, not %q", series, current[series], want)
		}
	}
	for _, stack := range stacks {
		labels := fmt.Sprintf("{stack=%q", stack.Stack)
		expect("orch_stack_health"+labels, stack.Health.State)
		expect("orch_stack_change"+labels, stack.Change.State)
		for _, s := range stack.Services {
			labels := fmt.Sprintf("{service=%q,stack=%q", s.Name, stack.Stack)
			expect("orch_service_health"+labels, s.Health.State)
			expect("orch_service_change"+labels, s.Change.State)
		}
	}
}

// checkBadges checks the cards of the stacks in the web UI's overview.
func (c *cluster) checkBadges(ctx context.Context) {
	page, err := c.loadOverview(ctx)
	c.check(err)
	c.Now = time.Now() // a page waits for the next refresh
	for _, stack := range c.statuses() {
		card := between(page, `<article id="stack:`+stack.Stack+`"`, "</article>")
		entry := verdict.OfStack(stack).Entry()
		if !strings.Contains(card, fmt.Sprintf(`<span class="badge %s">%s</span>`, entry.Tone, entry.Badge)) {
			c.failf("the web UI differs from the table: %s must be %q in\n%s", stack.Stack, entry.Badge, card)
		}
		for _, s := range stack.Services {
			item := between(card, ">"+s.Name+"</a>", "</li>")
			isLeftOut := item == "" && len(stack.Services) > servicesInCard
			want, _ := verdict.ServiceBadge(stack, s)
			if !isLeftOut && !strings.Contains(item, `<span title="`+want+`">`) {
				c.failf("the web UI differs from the table: %s must be %q in\n%s", s.Name, want, card)
			}
		}
	}
}

const servicesInCard = 5

func between(text, start, end string) string {
	_, text, _ = strings.Cut(text, start)
	text, _, _ = strings.Cut(text, end)
	return text
}
