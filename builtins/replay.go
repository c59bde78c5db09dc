package builtins

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/engine/api"
	"orch/engine/spec"
)

// ErrSuspended ends the call of a strategy at the first op that its journal
// lacks; Replay.PendingOp returns that op. Starlark can't catch errors, so the
// strategy can't continue after it.
var ErrSuspended = errors.New("suspended")

// ErrReported ends a call that can't continue after an error that is among the
// Problems of its Run.
var ErrReported = errors.New("reported")

// Replay is r, the first argument of a strategy, for one call of it. Ops that the
// journal has return their result.
type Replay struct {
	// Await, if set, is called with an op that the journal lacks. It returns a longer journal to
	// continue with, or nil to end the call.
	Await func(*api.Op) []*api.Op

	rollout *api.Rollout
	journal []*api.Op
	at      int     // index in journal of the next op
	pending *api.Op // the op that the journal lacks

	slots    []string        // short names, as strategies use them: "web.1"
	known    map[string]bool // the same as a set; nil until needed
	surged   map[string]bool // slots of surges
	groups   []string        // names of surges
	old, new starlark.Value  // nil until needed
}

var _ starlark.HasAttrs = (*Replay)(nil)

// NewReplay returns a replay of a journal, whose first op must be "begin". A
// Replay never changes its rollout or journal.
func NewReplay(r *api.Rollout, journal []*api.Op) (*Replay, error) {
	if len(journal) == 0 || journal[0].Kind != api.OpBegin {
		return nil, errors.New(`the journal doesn't start with "begin"`)
	}
	p := &Replay{rollout: r, journal: journal, at: 1, slots: make([]string, 0, len(journal[0].Slots))}
	for _, id := range journal[0].Slots {
		p.slots = append(p.slots, shortSlotName(id))
	}
	return p, nil
}

// PendingOp returns the op that ended the call with ErrSuspended.
func (p *Replay) PendingOp() *api.Op { return p.pending }

// next returns the next op of the journal, or nil at its end.
func (p *Replay) next() *api.Op {
	if p.at < len(p.journal) {
		return p.journal[p.at]
	}
	return nil
}

func (p *Replay) String() string        { return "<rollout of " + p.rollout.ServiceId + ">" }
func (p *Replay) Type() string          { return "r" }
func (p *Replay) Freeze()               {}
func (p *Replay) Truth() starlark.Bool  { return true }
func (p *Replay) Hash() (uint32, error) { return 0, errors.New("r can't be a key") }

// AttrNames implements starlark.HasAttrs.
func (p *Replay) AttrNames() []string {
	names := []string{"mode", "new", "old", "replicas", "service"}
	names = slices.AppendSeq(names, maps.Keys(methods))
	slices.Sort(names)
	return names
}

// Attr implements starlark.HasAttrs.
func (p *Replay) Attr(name string) (starlark.Value, error) {
	switch name {
	case "service":
		_, service := spec.SplitServiceID(p.rollout.ServiceId)
		return starlark.String(service), nil
	case "mode":
		return starlark.String(p.rollout.GetTo().GetMode()), nil
	case "replicas":
		return starlark.MakeInt(p.replicas()), nil
	case "old":
		if p.old == nil {
			p.old = versionStruct(p.rollout.From, p.rollout.FromVersion)
		}
		return p.old, nil
	case "new":
		if p.new == nil {
			p.new = versionStruct(p.rollout.To, p.rollout.ToVersion)
		}
		return p.new, nil
	}
	if m, ok := methods[name]; ok {
		return m.table.builtinFor(func(c *call) (starlark.Value, error) {
			if c.bad {
				return nil, ErrReported
			}
			return m.do(p, c)
		}), nil
	}
	return nil, nil
}

func (p *Replay) replicas() int { return int(p.journal[0].Replicas) }

// versionStruct returns a service's fields and the version of its tasks.
func versionStruct(s *api.ServiceSpec, version string) starlark.Value {
	d := serviceFields(s)
	d["version"] = starlark.String(version)
	return Frozen(starlarkstruct.FromStringDict(starlark.String("service"), d))
}

// shortSlotName returns a slot's id without its stack: "web.1" for "app/web.1".
func shortSlotName(id string) string {
	_, name, ok := strings.Cut(id, "/")
	if !ok {
		return id
	}
	return name
}

// id returns a slot's id for its short name.
func (p *Replay) id(slot string) string {
	stack, _ := spec.SplitServiceID(p.rollout.ServiceId)
	return spec.ServiceID(stack, slot)
}

// do returns the result of an op, or ends the call if the journal lacks it.
func (p *Replay) do(c *call, op *api.Op) (starlark.Value, error) {
	journaled, err := p.recorded(c, op)
	if err != nil {
		return nil, err
	}
	return resultOf(journaled), nil
}

// recorded is like do, but returns the op as the journal has it.
func (p *Replay) recorded(c *call, op *api.Op) (*api.Op, error) {
	if c.bad || len(c.run.Problems) > 0 {
		return nil, ErrReported
	}
	op.Origin = originOf(c.at)
	if p.next() == nil && p.Await != nil {
		if longer := p.Await(op); longer != nil {
			p.journal = longer
		}
	}
	journaled := p.next()
	if journaled == nil {
		p.pending = op
		return nil, ErrSuspended
	}
	if !sameRequest(op, journaled) {
		return nil, p.diverged(op, journaled)
	}
	p.at++
	p.trackSlots(journaled)
	return journaled, nil
}

// trackSlots tracks the effect of an op on the service's slots.
func (p *Replay) trackSlots(op *api.Op) {
	switch op.Kind {
	case api.OpSurge:
		if p.surged == nil {
			p.surged = map[string]bool{}
		}
		for _, id := range op.Slots {
			p.surged[shortSlotName(id)] = true
		}
		if !slices.Contains(p.groups, op.Group) {
			p.groups = append(p.groups, op.Group)
		}
	case api.OpAdopt:
		p.adopt(op)
	case api.OpDrop:
		for _, id := range op.Slots {
			delete(p.surged, shortSlotName(id))
		}
	default: // changes no slots
	}
}

// adopt replaces the slots that an op of r.adopt has removed with those that it has adopted.
func (p *Replay) adopt(op *api.Op) {
	removed := map[string]bool{}
	for _, id := range op.Removed {
		removed[shortSlotName(id)] = true
	}
	slots := slices.DeleteFunc(slices.Clone(p.slots), func(s string) bool { return removed[s] })
	for _, id := range op.Slots {
		slot := shortSlotName(id)
		if !slices.Contains(slots, slot) { // a service with local volumes keeps its own slots
			slots = append(slots, slot)
		}
		delete(p.surged, slot)
	}
	p.slots = slots
	p.known = nil
}

// emptyResult returns the result of an op on no slots, which isn't journaled.
func emptyResult() starlark.Value { return resultOf(&api.Op{Ok: true}) }

func resultOf(op *api.Op) starlark.Value {
	var requests uint64
	for _, x := range op.Samples { // only a watch or a visit has any, in its one sample
		requests += x.Requests + x.OldRequests
	}
	return Frozen(starlarkstruct.FromStringDict(starlark.String("result"), starlark.StringDict{
		"ok": starlark.Bool(op.Ok), "reason": starlark.String(op.Reason), "requests": starlark.MakeUint64(requests),
		"slots": slotList(op.Slots), "failed": slotList(op.Failed), "removed": slotList(op.Removed),
	}))
}

// slotList returns the short names of slots, as strategies use them.
func slotList(ids []string) starlark.Value {
	return ListOf(ids, func(id string) starlark.Value { return starlark.String(shortSlotName(id)) })
}
