package ingress

import (
	"math/rand/v2"

	"orch/agent/dataplane/split"
	"orch/engine/api"
)

// rotation hands out turns for one set of targets and shares. Each target comes first once in a round, and each round
// has a random order. With a fixed one, a client that repeats three URLs would always send the same one to each of
// three tasks, and a broken URL would look like a broken task. The backend's mutex guards it.
type rotation struct {
	fresh    round // the new version's targets while traffic is steered
	others   round
	returned []turn // are handed out again before any new one
}

// turn is where a request goes if nothing speaks against it. A request keeps its turn through all of its attempts.
type turn struct {
	rotation     *rotation // that it is valid for; nil: the request has no turn yet
	prefersFresh bool
	first        int // index of the target that wins among equal ones
}

func newRotation(targets []*api.Target, isSteered bool) *rotation {
	r := &rotation{}
	for i, t := range targets {
		if isSteered && t.Fresh {
			r.fresh.order = append(r.fresh.order, i)
		} else {
			r.others.order = append(r.others.order, i)
		}
	}
	return r
}

// take returns the next turn. There must be a target.
func (r *rotation) take(versions *split.Split) turn {
	if last := len(r.returned) - 1; last >= 0 {
		t := r.returned[last]
		r.returned = r.returned[:last]
		return t
	}
	if r.drawVersion(versions) {
		return turn{rotation: r, prefersFresh: true, first: r.fresh.draw()}
	}
	return turn{rotation: r, first: r.others.draw()}
}

func (r *rotation) drawVersion(versions *split.Split) (isFresh bool) {
	switch {
	case len(r.fresh.order) == 0:
		return false
	case len(r.others.order) == 0:
		return true
	}
	return versions.Draw(rand.IntN)
}

// round draws each of some targets once, and then starts over.
type round struct {
	order []int // indexes of the targets; the drawn ones come first
	drawn int
}

// draw is one step of a Fisher-Yates shuffle.
func (r *round) draw() int {
	at := r.drawn
	chosen := at + rand.IntN(len(r.order)-at)
	r.order[at], r.order[chosen] = r.order[chosen], r.order[at]
	r.drawn = (at + 1) % len(r.order)
	return r.order[at]
}
