package main

import (
	"cmp"
	"slices"
	"time"
)

// enoughFailures ends the search of a property, so that one frequent fault doesn't bury the others.
const enoughFailures = 10

// scope is how much of orch a property runs.
type scope int

const (
	onePackage scope = iota
	simulatedEngine
	wholeProduct
)

// weights divide the time among the scopes. Fresh seeds mostly find faults where features meet, while a small property
// soon repeats itself.
var weights = map[scope]float64{wholeProduct: 4, simulatedEngine: 3, onePackage: 1}

// property is a test with random cases. Only the loop in search.run changes it.
type property struct {
	pkg   goPackage
	name  string
	scope scope

	started, finished, failed int           // runs
	spent                     time.Duration // by the finished runs
	isSkipped                 bool
}

func (p *property) running() int { return p.started - p.finished }

// next returns the property that a free worker should run, or nil if none is left.
func next(all []*property, workers int, isTimeUp bool) *property {
	var open []*property
	for _, p := range all {
		if p.isSkipped || p.failed >= enoughFailures {
			continue
		}
		if isTimeUp && p.started > 0 {
			continue // only those that have never run get more time
		}
		open = append(open, p)
	}
	if len(open) == 0 {
		return nil
	}
	share := shares(open)

	// A share that amounts to whole workers gets them from the start. Otherwise the first runs of all other properties
	// would use up a short search.
	for _, p := range open {
		if p.running() < int(share[p]*float64(workers)) {
			return p
		}
	}
	// Those that are running come last, or one that hangs would soon occupy all cores.
	used := func(p *property) float64 { return p.spent.Seconds() / share[p] }
	return slices.MinFunc(open, func(a, b *property) int {
		return cmp.Or(cmp.Compare(a.running(), b.running()), cmp.Compare(used(a), used(b)))
	})
}

// shares returns the fraction of the time that each property should get. A scope's time is split evenly.
func shares(all []*property) map[*property]float64 {
	peers := map[scope]float64{}
	for _, p := range all {
		peers[p.scope]++
	}
	total := 0.0
	for s := range peers {
		total += weights[s]
	}
	share := map[*property]float64{}
	for _, p := range all {
		share[p] = weights[p.scope] / total / peers[p.scope]
	}
	return share
}
