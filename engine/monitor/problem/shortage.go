package problem

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/internal/bytesize"
	"orch/internal/prose"
	"orch/internal/span"
)

// Nodes judge their own resources, and report those that are short with their facts. Only a disk that is nearly full is
// a problem. The other findings are notes, because nothing has failed yet.

// examineShortages adds the resources that a node lacks, or will lack soon.
func (ev *Evidence) examineShortages(n *api.Node, add func(Finding)) {
	hasFullDisk := false
	for _, s := range n.Facts.GetShortages() {
		switch s.Resource {
		case api.ResourceDisk, api.ResourceInodes:
			add(ev.diskShortage(n, s))
			hasFullDisk = hasFullDisk || (s.NearlyFull && s.Resource == api.ResourceDisk)
		case api.ResourceMemory:
			if s.Service == "" { // otherwise it is for examineLeaks
				add(ev.memoryShortage(n, s))
			}
		case api.ResourceCPU:
			add(ev.cpuShortage(n, s))
		}
	}
	if !hasFullDisk {
		ev.examineDisks(n, add)
	}
}

func (ev *Evidence) memoryShortage(n *api.Node, s *api.Shortage) Finding {
	problem := "its memory will run out " + ev.forecastText(s) + "; " + useText(s)
	if s.ShortFor != nil {
		problem = "processes have had to wait for memory " + shortTimeText(s) + "; the last time, " +
			amountText(s, s.Used) + " of " + amountText(s, s.Total) + " were in use"
	}
	problem += ev.consumersText(s)
	advice := "`orch stats --since 24h` shows what services have used, and `ps aux --sort=-rss` on its host shows " +
		"other programs"
	if culprit := culpritOf(s); culprit != nil && s.ComparedTo != nil {
		advice = leakAdvice(culprit.Service) + "; a `memory_limit` keeps it from harming other services"
	} else if culprit != nil {
		advice = "`orch stats " + culprit.Service + " --since 7d` shows its use; " + moreRoomAdvice
	}
	return shortageNote(subject(KindNode, n.Name), CodeMemoryShort, problem, advice)
}

const moreRoomAdvice = "enlarge the host, or run some of its tasks elsewhere; `orch rebalance --dry-run` shows " +
	"whether any would move"

func leakAdvice(service string) string {
	return "`orch stats " + service + " --since 7d` shows when that began; if it is a leak, " +
		"`orch service restart " + service + "` gains time"
}

func (ev *Evidence) cpuShortage(n *api.Node, s *api.Shortage) Finding {
	problem := "its CPUs were at least 90% busy " + shortTimeText(s) + ev.consumersText(s)
	advice := "`orch stats --since 24h` shows what services have used, and `top` on its host shows other programs"
	if culprit := culpritOf(s); culprit != nil {
		advice = "`orch stats " + culprit.Service + " --since 7d` shows when that began; if the load is real, " +
			moreRoomAdvice
	}
	return shortageNote(subject(KindNode, n.Name), CodeCPUSaturated, problem, advice)
}

// examineLeaks adds the services that will reach their memory limit, each with the node on which it does so first.
func (ev *Evidence) examineLeaks(add func(Finding)) {
	type leak struct {
		node string
		*api.Shortage
	}
	var services []string
	first := map[string]leak{}
	for _, n := range ev.Nodes {
		if n.Status == api.NodeDown {
			continue // what it said about itself is old
		}
		for _, s := range n.Facts.GetShortages() {
			if s.Service == "" || ev.serviceOf(subject(KindService, s.Service)) == nil {
				continue
			}
			other, isKnown := first[s.Service]
			if !isKnown {
				services = append(services, s.Service)
			}
			if !isKnown || s.EndsAt.AsTime().Before(other.EndsAt.AsTime()) {
				first[s.Service] = leak{n.Name, s}
			}
		}
	}
	for _, service := range services {
		l := first[service]
		problem := fmt.Sprintf("a task on node %s will reach its memory limit %s; %s",
			l.node, ev.forecastText(l.Shortage), useText(l.Shortage))
		advice := leakAdvice(service) + "; otherwise raise its `memory_limit`"
		add(shortageNote(subject(KindService, service), CodeMemoryShort, problem, advice))
	}
}

func shortageNote(s Subject, code Code, problem, advice string) Finding {
	f := s.finding(code, problem, advice)
	f.Severity = Note
	return f
}

// forecastText returns a text such as "in about 4d if its use keeps growing by 3.1 GiB a day".
func (ev *Evidence) forecastText(s *api.Shortage) string {
	when := "soon"
	if left := s.EndsAt.AsTime().Sub(ev.Now); left >= api.HistoryInterval {
		when = "in about " + span.Coarse(left)
	}
	rate := amountText(s, s.GrowthPerDay) + " a day"
	if s.Sudden {
		rate = amountText(s, s.GrowthPerDay/24) + " an hour"
	}
	return when + " if its use keeps growing by " + rate
}

func shortTimeText(s *api.Shortage) string {
	return "during " + span.Format(s.ShortFor.AsDuration()) + " of the last day"
}

// useText returns a text such as "82% of 160 GiB is in use".
func useText(s *api.Shortage) string {
	percent := min(100, s.Used*100/max(s.Total, 1))
	if s.Resource == api.ResourceInodes {
		return fmt.Sprintf("%d%% of its %s are in use", percent, amountText(s, s.Total))
	}
	return fmt.Sprintf("%d%% of %s is in use", percent, amountText(s, s.Total))
}

// amountText returns an amount of a shortage's resource.
func amountText(s *api.Shortage, amount uint64) string {
	switch s.Resource {
	case api.ResourceInodes:
		return fmt.Sprintf("%d inodes", amount)
	case api.ResourceCPU:
		return fmt.Sprintf("%.1f CPUs", float64(amount)/1000)
	case api.ResourceDisk, api.ResourceMemory:
	}
	return bytesize.Format(amount)
}

// consumersText returns a clause on what has grown, or else on what is largest. It is empty if neither is known.
func (ev *Evidence) consumersText(s *api.Shortage) string {
	var parts []string
	if s.ComparedTo == nil {
		verb := " takes "
		if s.ShortFor != nil {
			verb = " took "
		}
		for _, c := range s.Consumers {
			parts = append(parts, consumerName(c)+verb+amountText(s, c.Amount))
		}
		return strings.TrimSuffix("; "+prose.List(parts), "; ")
	}
	for _, c := range s.Consumers {
		parts = append(parts, consumerName(c)+" has grown by "+amountText(s, c.Growth))
	}
	// Much of the rest may be tasks too, but each of them has too little to be named.
	if rest := s.Growth - min(explainedGrowth(s), s.Growth); len(parts) == 0 {
		parts = []string{"its use has grown by " + amountText(s, rest) + ", of which no task has a large part"}
	} else if rest > s.Growth/2 {
		parts = append(parts, "other things by "+amountText(s, rest))
	}
	return "; in the last " + span.Coarse(s.MeasuredAt.AsTime().Sub(s.ComparedTo.AsTime())) + ", " + prose.List(parts)
}

func explainedGrowth(s *api.Shortage) (growth uint64) {
	for _, c := range s.Consumers {
		growth += c.Growth
	}
	return growth
}

// culpritOf returns the consumer that the advice is about, or nil if the named ones explain too little.
func culpritOf(s *api.Shortage) *api.Consumer {
	if len(s.Consumers) == 0 {
		return nil
	}
	explained, whole := explainedGrowth(s), s.Growth
	if s.ComparedTo == nil {
		explained, whole = s.Consumers[0].Amount, s.Used
	}
	if explained < whole/4 {
		return nil
	}
	return s.Consumers[0]
}

func consumerName(c *api.Consumer) string {
	task := "task " + c.Name
	if c.TaskEnded {
		task = "the ended " + task
	}
	switch c.Kind {
	case api.ConsumerLayer:
		return "the layer of " + task
	case api.ConsumerLog:
		return "the log of " + task
	case api.ConsumerVolume:
		if isHostFolder(c) {
			return "the folder " + c.Name + " of " + c.Service
		}
		return "volume " + c.Name
	case api.ConsumerTasks:
	}
	return c.Service
}

func isHostFolder(c *api.Consumer) bool { return strings.HasPrefix(c.Name, "/") }
