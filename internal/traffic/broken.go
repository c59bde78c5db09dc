package traffic

import (
	"maps"
	"math"
	"slices"
)

const (
	// nearlyAll is the fraction of its requests that a broken version fails.
	nearlyAll = 0.9
	// minFailures is how many it must have failed.
	minFailures = 5
	// Telling is how many requests tell whether a version works at all. That many failures are never put down to bad
	// luck, and a version that has had fewer requests is untested.
	Telling = 10
)

// isBroken reports whether nearly all of some requests have failed, and nothing shows that others did too.
func isBroken(requests, others Timeline, margin float64) bool {
	return byErrors.isBroken(requests, others, margin) || byFailures.isBroken(requests, others, margin)
}

func (m measure) isBroken(requests, others Timeline, margin float64) bool {
	sum := requests.Sum()
	failedShare := share(m.against(sum), sum.Decided())
	if m.against(sum) < minFailures || failedShare < nearlyAll {
		return false
	}
	if failedShare <= margin {
		return false // a margin of 1 is how a strategy ignores errors
	}
	return !m.haveFailedToo(requests, others) && !m.isBadLuck(sum, others) && !m.areUsualBursts(requests, others)
}

// haveFailedToo reports whether most other requests have failed at the same time, as they do while a database is down,
// or just before. An outage from which they had recovered doesn't count.
func (m measure) haveFailedToo(requests, others Timeline) bool {
	const most = 0.5
	meanwhile := others.during(requests).Sum()
	latest := others.upTo(requests).last(Telling).Sum()
	return m.alikeShare(meanwhile) >= most || m.alikeShare(latest) >= most
}

// isBadLuck reports whether other requests fail so often that a few failures in a row may be chance. That happens on a
// site with a popular URL that is broken in every version.
func (m measure) isBadLuck(sum Tally, others Timeline) bool {
	return mayBeChance(m.alikeShare(others.Sum()), m.against(sum))
}

// areUsualBursts reports whether the failures came in a few bursts, of a size that the other requests have had as well.
// A crawler that fetches twenty broken URLs at once is one event, not twenty.
func (m measure) areUsualBursts(requests, others Timeline) bool {
	bursts := 0
	largest := 0
	for _, spell := range requests.spells() {
		if m.against(spell) > 0 {
			bursts++
			largest = max(largest, m.against(spell))
		}
	}
	spells := others.spells()
	similar := 0
	for _, spell := range spells {
		if 2*m.alike(spell) >= max(largest, spell.Decided()) {
			similar++
		}
	}
	return mayBeChance(share(similar, len(spells)), bursts)
}

// mayBeChance reports whether an event of some probability can be expected to happen several times in a row.
func mayBeChance(probability float64, times int) bool {
	return times < Telling && math.Pow(probability, float64(times))*conclusive > 1
}

// BrokenTasks returns the sorted ids of the tasks that fail nearly everything while the version's other tasks serve.
func (v Version) BrokenTasks() (broken []string) {
	for task, requests := range v {
		// Each task is another chance of a false alarm, so it takes more failures than for a whole version.
		sum := requests.Sum()
		if task == unknownTask || sum.Failures() < Telling || share(sum.Failures(), sum.Decided()) < nearlyAll {
			continue
		}
		siblings := maps.Clone(v)
		delete(siblings, task)
		others := siblings.Timeline()
		if others.during(requests).Sum().Served > 0 && isBroken(requests, others, 0) {
			broken = append(broken, task)
		}
	}
	slices.Sort(broken)
	return broken
}
