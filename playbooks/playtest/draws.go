package playtest

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// draws are the random numbers that one case of t.for_all is made of. A case is
// repeated by replaying them, and simplified by replaying fewer or smaller ones:
// generators return simpler values for smaller numbers.
type draws struct {
	given []uint64   // to replay, in this order
	rand  *rand.Rand // for those after given; nil: they are 0
	made  []uint64
}

// newDraws returns the draws of case n, from 0, of a seed.
func newDraws(seed uint64, n int) *draws { return &draws{rand: rand.New(rand.NewPCG(seed, uint64(n)))} }

// below returns a number from 0 to n-1. The first and the last one are more frequent
// than others, as errors are.
func (d *draws) below(n uint64) uint64 {
	x := uint64(0)
	if i := len(d.made); i < len(d.given) {
		x = min(d.given[i], n-1)
	} else if d.rand != nil {
		switch d.rand.IntN(10) {
		case 0:
		case 1:
			x = n - 1
		default:
			x = d.rand.Uint64N(n)
		}
	}
	d.made = append(d.made, x)
	return x
}

// more reports whether a list of have elements gets another one. Each is a draw
// of its own, so that simplify can remove it together with the value.
func (d *draws) more(have, least, most int) bool {
	return have < least || have < most && d.below(5) > 0
}

// simplify returns the simplest draws that it finds to fail like made, which failed.
// fails replays draws and returns those that were used; it is called at most tries times.
func simplify(made []uint64, tries int, fails func([]uint64) (used []uint64, failed bool)) []uint64 {
	best := made
	try := func(candidate []uint64) bool {
		if tries == 0 || !simpler(candidate, best) {
			return false
		}
		tries--
		used, failed := fails(candidate)
		if !failed || !simpler(used, best) {
			return false
		}
		best = used
		return true
	}
	for before := []uint64(nil); !slices.Equal(before, best) && tries > 0; {
		before = best
		for _, n := range []int{8, 7, 6, 5, 4, 3, 2, 1} {
			for i := len(best) - n; i >= 0; i-- {
				if i+n <= len(best) {
					try(slices.Concat(best[:i], best[i+n:]))
				}
			}
		}
		for i := 0; i < len(best); i++ {
			with := func(x uint64) bool {
				candidate := slices.Clone(best)
				candidate[i] = x
				return try(candidate)
			}
			if with(0) {
				continue
			}
			for low := uint64(0); i < len(best) && low+1 < best[i]; { // low doesn't fail
				if middle := low + (best[i]-low)/2; !with(middle) {
					low = middle
				}
			}
		}
	}
	return best
}

// simpler reports whether a is shorter than b, or as long with a smaller number where
// they first differ.
func simpler(a, b []uint64) bool {
	return cmp.Or(len(a)-len(b), slices.Compare(a, b)) < 0
}
