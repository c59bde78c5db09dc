package playtest

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"go.starlark.net/starlark"

	"orch/playbooks/eval"
)

var forAllMethod = &method{
	name: "t.for_all", returns: "None",
	params: []param{
		{name: "fn", doc: "Function that checks one case. It receives the values by keyword.", position: true},
		{name: "runs", text: "100", doc: "Number of cases; duplicates run only once."},
		{name: "seed", text: "None",
			doc: "Seed for generating the cases. None means the value of `orch test --seed`, or else 1."},
	},
	rest: "the arguments of fn: t.ints(1, 9), t.strings(...), t.lists(...), or a list to choose from",
	doc: `Calls a function with many generated values, and fails if one call fails.
The failing case is then simplified for as long as it keeps failing: numbers move toward 0,
lists and strings get shorter, and earlier choices are tried. The error shows the values and the seed.
The same seed gives the same cases on any machine.`,
	example: `def check(n, zone):
    s = t.simulate("web.star", params = {"replicas": n, "zone": zone}, nodes = [{"zone": zone}])
    t.eq(s.max_unavailable("web"), 0)
t.for_all(check, n = t.ints(1, 20), zone = ["a", "b"])`,
}

const (
	defaultRuns = 100
	maxRuns     = 1_000_000
	maxTries    = 400 // to simplify a failing case
)

// property is a call of t.for_all in progress.
type property struct {
	t      *tester
	call   *call
	names  []string
	values []*generator
}

func (t *tester) forAll(c *call) (starlark.Value, error) {
	if _, ok := c.value("fn").(starlark.Callable); !ok {
		return nil, c.errorf("fn", "must be a function, not %s", show(c.value("fn")))
	}
	runs, seed := int64(defaultRuns), int64(max(t.o.Seed, 1))
	var err error
	if c.args["runs"] != nil {
		if runs, err = c.number("runs", 1, maxRuns); err != nil {
			return nil, err
		}
	}
	if c.args["seed"] != nil {
		if seed, err = c.number("seed", 0, maxGeneratedInt); err != nil {
			return nil, err
		}
	}
	p := &property{t: t, call: c}
	for _, kw := range c.rest {
		name, _ := starlark.AsString(kw[0])
		g := generatorOf(kw[1])
		if g == nil {
			return nil, c.errorf(name, "must be a generator such as t.ints(1, 9), or a list to choose from, not %s",
				show(kw[1]))
		}
		p.names = append(p.names, name)
		p.values = append(p.values, g)
	}
	if len(p.names) == 0 {
		return nil, errors.New("t.for_all needs the arguments of fn, as in n = t.ints(1, 9)")
	}
	return nil, p.check(uint64(seed), int(runs))
}

// check returns the error of the simplest failing case that it finds, or nil.
func (p *property) check(seed uint64, runs int) error {
	started := time.Now()
	seen := map[string]bool{}
	for n := range runs {
		d := newDraws(seed, n)
		args := p.arguments(d)
		key := fmt.Sprint(d.made)
		if seen[key] {
			continue
		}
		seen[key] = true
		failure := p.runQuietly(args)
		if failure == nil {
			continue
		}
		simplest := d.made
		if !failure.ExceededLimit() { // otherwise the thread is cancelled, and can't run another case
			simplest = p.shrink(d.made, started)
			// Only the simplest case shows what it prints.
			args = p.arguments(&draws{given: simplest})
			if again := p.t.module.Try(p.call.thread, p.call.value("fn"), args); again != nil {
				failure = again
			}
		}
		return p.t.module.Fail(failure, fmt.Sprintf(" (t.for_all: case %d of %d with %s; seed %d)",
			n+1, runs, p.text(&draws{given: simplest}), seed))
	}
	return nil
}

// shrink returns the simplest draws that it finds to fail. It gives up after half of the test's time, so that the test
// reports the failing case rather than a timeout.
func (p *property) shrink(failing []uint64, started time.Time) []uint64 {
	return simplify(failing, maxTries, func(given []uint64) ([]uint64, bool) {
		if time.Since(started) > p.t.o.MaxTime/2 {
			return nil, false
		}
		d := &draws{given: given}
		failure := p.runQuietly(p.arguments(d))
		return d.made, failure != nil && !failure.ExceededLimit()
	})
}

func (p *property) runQuietly(args []starlark.Tuple) *eval.Failure {
	return p.t.module.TryQuietly(p.call.thread, p.call.value("fn"), args)
}

// arguments draws the values of a case.
func (p *property) arguments(d *draws) []starlark.Tuple {
	var all []starlark.Tuple
	for i, name := range p.names {
		all = append(all, starlark.Tuple{starlark.String(name), p.values[i].draw(d)})
	}
	return all
}

// text returns the arguments of a case as Starlark.
func (p *property) text(d *draws) string {
	var all []string
	for _, arg := range p.arguments(d) {
		all = append(all, string(arg[0].(starlark.String))+" = "+arg[1].String())
	}
	return strings.Join(all, ", ")
}
