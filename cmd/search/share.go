package main

import (
	"cmp"
	"slices"
	"time"
)

const (
	// simulatedWeight is how much more time the properties of the simulated engine get than all others together.
	simulatedWeight = 3
	// enoughFailures ends the search of a property, so that one frequent fault doesn't bury the others.
	enoughFailures = 10
)

// property is a test with random cases. Only the loop in search.run changes it.
type property struct {
	pkg         goPackage
	name        string
	isSimulated bool

	started, finished, failed int           // runs
	spent                     time.Duration // by the finished runs
	isSkipped                 bool
}

// next returns the property that is furthest behind its share of the time, or nil if none is left to run.
func next(all []*property, isTimeUp bool) *property {
	if i := slices.IndexFunc(all, func(p *property) bool { return p.started == 0 }); i >= 0 {
		return all[i]
	}
	open := slices.DeleteFunc(slices.Clone(all), func(p *property) bool {
		return p.isSkipped || p.failed >= enoughFailures
	})
	if isTimeUp || len(open) == 0 {
		return nil
	}
	peers := map[bool]time.Duration{}
	for _, p := range open {
		peers[p.isSimulated]++
	}
	used := func(p *property) time.Duration {
		if p.isSimulated {
			return p.spent * peers[true] / simulatedWeight
		}
		return p.spent * peers[false]
	}
	// Those that are running come last, or one that hangs would soon occupy all cores.
	return slices.MinFunc(open, func(a, b *property) int {
		return cmp.Or(cmp.Compare(a.started-a.finished, b.started-b.finished), cmp.Compare(used(a), used(b)))
	})
}
