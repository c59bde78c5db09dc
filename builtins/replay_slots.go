package builtins

import (
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

// nodeKeyKind reads the node key that slots are grouped or sorted by.
var nodeKeyKind = Kind{Name: "node key", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, ok := v.(starlark.String)
	if !ok || !isNodeKey(string(s)) {
		return nil, wrong("a node key such as node.labels.zone", v)
	}
	return string(s), nil
}}

// isNodeKey reports whether key is valid on the left side of a constraint, and has no operator of its own.
func isNodeKey(key string) bool {
	_, err := spec.ParseConstraint(key + " == x")
	return err == nil && !strings.ContainsAny(key, "=! ")
}

// sizesKind reads one size of batches or a list of them, as []string.
var sizesKind = Kind{
	Name: "int, percentage, or list of them", Stub: "int | str | list[int | str]",
	read: func(v starlark.Value) (any, error) {
		if _, ok := v.(starlark.Indexable); !ok || v.Type() == "string" {
			size, err := parallelismKind.read(v)
			if err != nil {
				return nil, err
			}
			return []any{size}, nil
		}
		all, err := sequence(parallelismKind).read(v)
		if err == nil && all == nil {
			return nil, hinted{" is an empty list: it must have at least one size", ""}
		}
		return all, err
	},
}

var slotsFunc = &Func{
	Name: "r.slots",
	Doc: "Returns the service's slots, as strings such as \"web.1\".\n" +
		"These are the slots that the rollout started with, plus those that r.adopt() added, minus those that it " +
		"replaced.",
	Returns: "list of str",
	Params: []Param{
		{Name: "order", Kind: nodeKeyKind, Default: "None", Position: true,
			Doc: `Node key to sort the slots by, such as "node.labels.zone".`},
	},
	Example: `for slot in r.slots(): r.replace([slot])`,
}

var batchesFunc = &Func{
	Name:    "r.batches",
	Doc:     "Splits the service's slots into batches, each a list of slots.",
	Returns: "list of lists",
	Params: []Param{
		{Name: "size", Kind: sizesKind, Default: "None", Position: true,
			Doc: `Slots per batch: a number, a percentage of the replicas such as "25%" (rounded up), or a list of ` +
				"these, whose last entry applies to all remaining batches. None means 1 or, if by is set, all slots " +
				"with the same value for that key."},
		{Name: "slots", Kind: slotsKind, Default: "None", Doc: "Slots to split; None means r.slots()."},
		{Name: "by", Kind: nodeKeyKind, Default: "None",
			Doc: `Node key, such as "node.labels.zone". A batch never mixes slots whose nodes have different values ` +
				"for it."},
	},
	Example: `for batch in r.batches([1, "25%"]): r.replace(batch)`,
}

var groupsFunc = &Func{
	Name: "r.groups",
	Doc: "Groups the service's slots by a node key, and returns a dict of lists, sorted by the key's value.\n" +
		"It uses the node that each slot was on when the rollout started. Adopted slots, and slots whose node lacks " +
		`the label, are in the group "".`,
	Returns: "dict",
	Params: []Param{
		{Name: "by", Kind: nodeKeyKind, Position: true,
			Doc: `Node key, such as "node.labels.zone" or "node.hostname".`},
	},
	Example: `zones = r.groups("node.labels.zone")
r.replace(zones["a"])`,
}

// StringList returns a list of strings.
func StringList(all []string) starlark.Value {
	return ListOf(all, func(s string) starlark.Value { return starlark.String(s) })
}

func (p *Replay) listSlots(c *call) (starlark.Value, error) {
	slots := slices.Clone(p.slots)
	if key := c.str("order"); key != "" {
		p.sortBy(slots, key)
	}
	return StringList(slots), nil
}

// sortBy sorts slots by the value of their nodes' key; equal ones keep their order.
func (p *Replay) sortBy(slots []string, key string) {
	value := p.valueOf(key)
	slices.SortStableFunc(slots, func(a, b string) int { return strings.Compare(value(a), value(b)) })
}

// valueOf returns a function that maps a slot to its node's value for a key, or
// to "" if the slot has no node. An adopted slot has none here, as the journal's
// first op doesn't list it.
func (p *Replay) valueOf(key string) func(slot string) string {
	nodes := map[string]*api.Node{}
	for _, n := range p.journal[0].Nodes {
		nodes[n.Id] = n
	}
	return func(slot string) string {
		n := nodes[p.journal[0].Places[p.id(slot)]]
		if n == nil {
			return ""
		}
		return spec.NodeValue(n, key)
	}
}

func (p *Replay) batches(c *call) (starlark.Value, error) {
	slots := slices.Clone(p.slots)
	if c.has("slots") {
		slots = slots[:0]
		for _, id := range p.slotsOf(c, "slots", regularSlots) {
			slots = append(slots, shortSlotName(id))
		}
	}
	if c.bad {
		return nil, ErrReported
	}
	key := c.str("by")
	same := func(string, string) bool { return true }
	if key != "" {
		p.sortBy(slots, key)
		value := p.valueOf(key)
		same = func(a, b string) bool { return value(a) == value(b) }
	}
	sizes := c.strings("size")
	all := starlark.NewList(nil)
	for n := 0; len(slots) > 0; n++ {
		size := 1
		switch {
		case len(sizes) > 0:
			var err error
			if size, err = spec.BatchSize(sizes[min(n, len(sizes)-1)], p.replicas()); err != nil {
				return nil, err
			}
		case key != "":
			size = len(slots)
		}
		end := 1
		for end < len(slots) && end < size && same(slots[0], slots[end]) {
			end++
		}
		all.Append(StringList(slots[:end]))
		slots = slots[end:]
	}
	return all, nil
}

func (p *Replay) slotsBy(c *call) (starlark.Value, error) {
	slots, key := slices.Clone(p.slots), c.str("by")
	p.sortBy(slots, key)
	value := p.valueOf(key)
	groups := starlark.NewDict(0)
	for len(slots) > 0 {
		end := 1
		for end < len(slots) && value(slots[end]) == value(slots[0]) {
			end++
		}
		if err := groups.SetKey(starlark.String(value(slots[0])), StringList(slots[:end])); err != nil {
			return nil, err
		}
		slots = slots[end:]
	}
	return groups, nil
}

// slotScope says which slots an argument may name.
type slotScope int

const (
	regularSlots slotScope = iota
	regularAndSurgeSlots
)

// slotsOf reads a list of slots as ids.
func (p *Replay) slotsOf(c *call, param string, scope slotScope) []string {
	given := c.strings(param)
	if p.known == nil {
		p.known = make(map[string]bool, len(p.slots))
		for _, s := range p.slots {
			p.known[s] = true
		}
	}
	ids := make([]string, len(given))
	var seen map[string]bool
	if len(given) > 1 {
		seen = make(map[string]bool, len(given))
	}
	for i, s := range given {
		isInScope := p.known[s] || (scope == regularAndSurgeSlots && p.surged[s])
		switch {
		case seen[s]:
			c.errorf(param, "%q is listed twice", s)
		case !isInScope:
			known := p.slots
			if scope == regularAndSurgeSlots {
				known = append(slices.Clip(known), sortedKeys(p.surged)...)
			}
			c.problem(Problem{
				Arg: param, Index: c.positionOf(param),
				Message: fmt.Sprintf("%s: there is no slot %q", c.fn.Name, s), Hint: slotHint(s, known),
			})
		}
		if seen != nil {
			seen[s] = true
		}
		ids[i] = p.id(s)
	}
	return ids
}

// positionOf returns a parameter's position in a call, from 1, or 0 if it has none.
func (c *call) positionOf(param string) int {
	if i := c.indexOf(param); c.fn.Params[i].Position {
		return i + 1
	}
	return 0
}

func slotHint(slot string, known []string) string {
	if h := Suggest(slot, known); h != "" || len(known) == 0 {
		return h
	}
	if len(known) > 8 {
		return fmt.Sprintf("r.slots() are %s, ... %s", strings.Join(known[:3], ", "), known[len(known)-1])
	}
	return "r.slots() are " + strings.Join(known, ", ")
}
