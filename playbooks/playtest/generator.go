package playtest

import (
	"errors"
	"fmt"
	"math"

	"go.starlark.net/starlark"
)

// generator is a value that t.for_all makes the values of an argument with.
type generator struct {
	text string // the call that made it
	draw func(*draws) starlark.Value
}

func (g *generator) String() string        { return g.text }
func (*generator) Type() string            { return "generator" }
func (*generator) Freeze()                 {}
func (*generator) Truth() starlark.Bool    { return true }
func (g *generator) Hash() (uint32, error) { return 0, errors.New("a generator can't be a key") }

// generatorOf returns v if it is a generator, and one that chooses from v if it is a
// list. It returns nil for other values and empty lists.
func generatorOf(v starlark.Value) *generator {
	var from starlark.Indexable
	switch v := v.(type) {
	case *generator:
		return v
	case *starlark.List:
		from = v
	case starlark.Tuple:
		from = v
	}
	if from == nil || from.Len() == 0 {
		return nil
	}
	v.Freeze() // a case must not change the choices of the next
	return &generator{v.String(), func(d *draws) starlark.Value { return from.Index(int(d.below(uint64(from.Len())))) }}
}

var intsMethod = &method{
	name: "t.ints", returns: "generator", doc: "Generates ints for t.for_all. The simplest is the closest to 0.",
	params: []param{
		{name: "min", doc: "Smallest number.", position: true},
		{name: "max", doc: "Largest number.", position: true},
	},
	example: `t.for_all(lambda n: t.plan("web.star", params = {"replicas": n}), n = t.ints(1, 20))`,
}

// maxGeneratedInt is the largest number of t.ints, and the smallest one when negated.
const maxGeneratedInt = math.MaxInt64 / 2

func (*tester) ints(c *call) (starlark.Value, error) {
	low, err := c.number("min", -maxGeneratedInt, maxGeneratedInt)
	if err != nil {
		return nil, err
	}
	high, err := c.number("max", -maxGeneratedInt, maxGeneratedInt)
	if err != nil {
		return nil, err
	}
	if low > high {
		return nil, c.errorf("max", "must be at least min, %d, not %d", low, high)
	}
	return &generator{fmt.Sprintf("t.ints(%d, %d)", low, high), func(d *draws) starlark.Value {
		return starlark.MakeInt64(intBetween(d, low, high))
	}}, nil
}

// intBetween draws a number; those nearer to 0 need smaller draws.
func intBetween(d *draws, low, high int64) int64 {
	switch {
	case low >= 0:
		return low + int64(d.below(uint64(high-low)+1))
	case high <= 0:
		return high - int64(d.below(uint64(high-low)+1))
	case d.below(2) == 0:
		return int64(d.below(uint64(high) + 1))
	}
	return -int64(d.below(uint64(-low) + 1))
}

var listsMethod = &method{
	name: "t.lists", returns: "generator", doc: "Generates lists for t.for_all. The simplest is the shortest.",
	params: []param{
		{name: "of", doc: "Values of the elements: a generator, or a list to choose from.", position: true},
		{name: "min", text: "0", doc: "Smallest number of elements."},
		{name: "max", text: "8", doc: "Largest number of elements."},
	},
	example: `t.for_all(check, ports = t.lists(t.ints(1, 65535), max = 3))`,
}

func (*tester) lists(c *call) (starlark.Value, error) {
	of := generatorOf(c.value("of"))
	if of == nil {
		return nil, c.errorf("of", "must be a generator such as t.ints(1, 9), or a list to choose from, not %s",
			show(c.value("of")))
	}
	least, most, err := c.lengths(8)
	if err != nil {
		return nil, err
	}
	return &generator{fmt.Sprintf("t.lists(%s, min = %d, max = %d)", of, least, most), func(d *draws) starlark.Value {
		var all []starlark.Value
		for d.more(len(all), least, most) {
			all = append(all, of.draw(d))
		}
		return starlark.NewList(all)
	}}, nil
}

// maxLength is the largest length of generated lists and strings.
const maxLength = 10_000

// lengths reads min and max; without max, it is at least usual.
func (c *call) lengths(usual int) (least, most int, err error) {
	low, high := int64(0), int64(usual)
	if c.args["min"] != nil {
		if low, err = c.number("min", 0, maxLength); err != nil {
			return 0, 0, err
		}
		high = max(high, low)
	}
	if c.args["max"] != nil {
		if high, err = c.number("max", 0, maxLength); err != nil {
			return 0, 0, err
		}
	}
	if low > high {
		return 0, 0, c.errorf("max", "must be at least min, %d, not %d", low, high)
	}
	return int(low), int(high), nil
}

// number reads an int within bounds.
func (c *call) number(name string, low, high int64) (int64, error) {
	v := c.value(name)
	if i, ok := v.(starlark.Int); ok {
		if n, ok := i.Int64(); ok && low <= n && n <= high {
			return n, nil
		}
	}
	return 0, c.errorf(name, "must be an int from %d to %d, not %s", low, high, show(v))
}
