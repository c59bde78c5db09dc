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
			x = 0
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
	if have < least {
		return true
	}
	return have < most && d.below(5) > 0 // 0, the simplest draw, ends the list
}

// simplify returns the simplest draws that it finds to fail like made, which failed.
// fails replays draws and returns those that were used; it is called at most tries times.
func simplify(made []uint64, tries int, fails func([]uint64) (used []uint64, failed bool)) []uint64 {
	s := &shrinker{best: made, triesLeft: tries, fails: fails}
	for s.triesLeft > 0 {
		before := s.best
		s.removeDraws()
		for i := 0; i < len(s.best); i++ {
			s.lowerDraw(i)
		}
		if slices.Equal(before, s.best) {
			break
		}
	}
	return s.best
}

// shrinker is a call of simplify in progress.
type shrinker struct {
	best      []uint64 // the simplest draws that have failed; any successful try may shorten them
	triesLeft int
	fails     func([]uint64) (used []uint64, failed bool)
}

// try replays draws, and reports whether that gave a simpler failing case.
func (s *shrinker) try(candidate []uint64) bool {
	if s.triesLeft == 0 || !simpler(candidate, s.best) {
		return false
	}
	s.triesLeft--
	used, failed := s.fails(candidate)
	if !failed || !simpler(used, s.best) {
		return false
	}
	s.best = used
	return true
}

// maxRemovedDraws is how many consecutive draws are removed at once, as one element of a list consists of several.
const maxRemovedDraws = 8

func (s *shrinker) removeDraws() {
	for n := maxRemovedDraws; n > 0; n-- {
		for i := len(s.best) - n; i >= 0; i-- {
			if i+n <= len(s.best) {
				s.try(slices.Concat(s.best[:i], s.best[i+n:]))
			}
		}
	}
}

// lowerDraw does a binary search for the smallest value of draw i that still fails.
func (s *shrinker) lowerDraw(i int) {
	if s.tryValue(i, 0) {
		return
	}
	passing := uint64(0)
	for i < len(s.best) && passing+1 < s.best[i] {
		middle := passing + (s.best[i]-passing)/2
		if !s.tryValue(i, middle) {
			passing = middle
		}
	}
}

func (s *shrinker) tryValue(i int, value uint64) bool {
	candidate := slices.Clone(s.best)
	candidate[i] = value
	return s.try(candidate)
}

// simpler reports whether a is shorter than b, or as long with a smaller number where
// they first differ.
func simpler(a, b []uint64) bool {
	return cmp.Or(len(a)-len(b), slices.Compare(a, b)) < 0
}
