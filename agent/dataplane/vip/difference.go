package vip

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// difference holds the virtual addresses to remove and to add. One whose targets changed is
// in both.
type difference struct{ removed, added []*api.Virtual }

func (d *difference) isEmpty() bool { return d.size() == 0 }

func (d *difference) size() int { return len(d.removed) + len(d.added) }

// lostTargets returns the targets that are removed and not added again.
func (d *difference) lostTargets() map[string]bool {
	left := map[string]bool{}
	for _, v := range d.removed {
		for _, t := range v.Targets {
			left[t] = true
		}
	}
	for _, v := range d.added {
		for _, t := range v.Targets {
			delete(left, t)
		}
	}
	return left
}

// differences caches the differences of one change: all tasks on one network share the slice
// of its addresses.
type differences map[pair]*difference

// pair identifies two slices.
type pair struct{ old, now part }

// part identifies a slice by its first element and length.
type part struct {
	first **api.Virtual
	size  int
}

func partOf(all []*api.Virtual) part {
	if len(all) == 0 {
		return part{}
	}
	return part{&all[0], len(all)}
}

func (all differences) between(old, now []*api.Virtual) *difference {
	p := pair{partOf(old), partOf(now)}
	d := all[p]
	if d == nil {
		d = compare(old, now)
		all[p] = d
	}
	return d
}

func compare(old, now []*api.Virtual) *difference {
	d := &difference{}
	before := make(map[string]*api.Virtual, len(old))
	for _, v := range old {
		before[v.Address] = v
	}
	for _, v := range now {
		previous := before[v.Address]
		delete(before, v.Address)
		if previous != nil && proto.Equal(previous, v) {
			continue
		}
		if previous != nil {
			d.removed = append(d.removed, previous)
		}
		d.added = append(d.added, v)
	}
	for _, v := range old {
		if before[v.Address] != nil {
			d.removed = append(d.removed, v)
		}
	}
	return d
}
