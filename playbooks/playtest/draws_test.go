package playtest

import (
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"go.starlark.net/starlark"
)

// A failing case is simplified to the smallest one that still fails, whatever the seed.
func TestSimplify(t *testing.T) {
	numbers := &generator{"", func(d *draws) starlark.Value { return starlark.MakeInt64(intBetween(d, -1000, 1000)) }}
	list := func(d *draws) []int {
		var all []int
		for d.more(len(all), 0, 20) {
			n, _ := starlark.AsInt32(numbers.draw(d))
			all = append(all, n)
		}
		return all
	}
	fails := func(all []int) bool { return slices.ContainsFunc(all, func(n int) bool { return n > 41 }) }
	failed := 0
	for seed := range uint64(50) {
		d := newDraws(seed, 0)
		if !fails(list(d)) {
			continue
		}
		failed++
		simplest := simplify(d.made, maxTries, func(given []uint64) ([]uint64, bool) {
			d := &draws{given: given}
			bad := fails(list(d))
			return d.made, bad
		})
		if got := list(&draws{given: simplest}); !slices.Equal(got, []int{42}) {
			t.Errorf("seed %d: %v", seed, got)
		}
	}
	if failed < 20 {
		t.Errorf("only %d cases failed", failed)
	}
}

// Strings match their pattern, and the simplest one is short.
func TestStrings(t *testing.T) {
	for pattern, simplest := range map[string]string{
		"[a-z][a-z0-9-]{0,20}": "a", "(web|db)-[0-9]{2,}": "web-00", "v?[^a]+": " ", "^x.*$": "x",
		"(?i)abc|[é-ü]": "ABC",
	} {
		c := &call{method: stringsMethod, args: map[string]starlark.Value{"pattern": starlark.String(pattern)}}
		v, err := (*tester)(nil).strings(c)
		if err != nil {
			t.Errorf("%s: %v", pattern, err)
			continue
		}
		re := regexp.MustCompile("^(?:" + pattern + ")$")
		for n := range 200 {
			s, _ := starlark.AsString(v.(*generator).draw(newDraws(1, n)))
			if !re.MatchString(s) {
				t.Errorf("%q doesn't match %s", s, pattern)
			}
		}
		if s, _ := starlark.AsString(v.(*generator).draw(&draws{})); s != simplest {
			t.Errorf("%s: the simplest is %q, want %q", pattern, s, simplest)
		}
	}
}

func TestForAllPasses(t *testing.T) { passing(t, "forall_test.star") }

// The error of a property has the simplest failing values at the line that failed, and
// the same seed gives the same error.
func TestForAll(t *testing.T) {
	want := map[string]string{
		"test_builtin":  `int of 0 or more, not -1 \(t.for_all: case \d+ of 100 with n = -1; seed 1\)`,
		"test_fail":     `^forall_fail_test.star:\d+:\d+: too long \(.* with s = \["a", "a", "a"\]; seed 7\)`,
		"test_limit":    `steps; is a loop too long\? \(t.for_all: case \d+ of 100 with n = \d+; seed 1\)`,
		"test_no_args":  `t.for_all needs the arguments of fn, as in n = t.ints\(1, 9\)`,
		"test_not_list": `n must be a generator such as t.ints\(1, 9\), or a list to choose from, not 3 \(int\)`,
		"test_range":    `t.ints: max must be at least min, 5, not 4`,
		"test_pattern":  `t.strings: pattern matches no string as a whole; are \^ and \$ at its ends\?`,
		"test_both":     `max can't be given with pattern: write the length into it, as in \[a-z\]\{2,5\}`,
	}
	for range 2 {
		ran := 0
		err := Run(t.Context(), []string{filepath.Join("testdata", "forall_fail_test.star")},
			Options{MaxTime: unhurried}, func(r Result) {
				ran++
				if !regexp.MustCompile(want[r.Test]).MatchString(r.Failure) || r.OK() || len(r.Output) > 1 {
					t.Errorf("%s: %s\nprinted %q", r.Test, r.Failure, r.Output)
				}
			})
		if err != nil || ran != len(want) {
			t.Errorf("%d tests ran, %v", ran, err)
		}
	}
}
