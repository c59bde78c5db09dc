package playtest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/simulate"
)

// moveSteps are the steps of a move, in their order.
var moveSteps = volumeop.Kinds[api.OperationMove].Steps

// moves reads what the operator moves and drains after the release.
func (s *scenario) moves() error {
	c := s.call
	if _, err := c.named("move"); err != nil {
		return err
	}
	if all, ok := c.value("move").(*starlark.Dict); ok {
		for k, v := range all.Entries() {
			key, _ := starlark.AsString(k)
			if err := s.move(key, v); err != nil {
				return err
			}
		}
	}
	var err error
	if c.value("drain") != starlark.None {
		if s.play.Drain, err = c.list("drain"); err != nil {
			return err
		}
	}
	for _, name := range s.play.Drain {
		if err := s.knownNode("drain", name); err != nil {
			return err
		}
	}
	if v := c.value("max_stop"); v != starlark.None {
		text, _ := starlark.AsString(v)
		if s.play.MaxStop, err = time.ParseDuration(text); err != nil || s.play.MaxStop <= 0 {
			return c.errorf("max_stop", `must be a time such as "1m", not %s`, show(v))
		}
	}
	s.play.Data = map[string]simulate.Data{}
	return errors.Join(
		s.sizes("sizes", func(d *simulate.Data, n uint64) { d.Size = max(n, 1) }),
		s.sizes("writes", func(d *simulate.Data, n uint64) { d.Change = n }))
}

// move reads one move: of "data" or "data on n1", to a node or None.
func (s *scenario) move(what string, where starlark.Value) error {
	name, from, hasSource := strings.Cut(what, " on ")
	to, hasTarget := starlark.AsString(where)
	if !hasTarget && where != starlark.None {
		return s.call.errorf("move", "must give %q the name of a node or None, not %s", what, show(where))
	}
	s.play.Moves = append(s.play.Moves, simulate.Move{Volume: s.volumeID(name), From: from, To: to})
	err := s.knownVolume("move", name)
	if err == nil && hasSource {
		err = s.knownNode("move", from)
	}
	if err == nil && hasTarget {
		err = s.knownNode("move", to)
	}
	return err
}

// sizes reads a number of bytes for some volumes.
func (s *scenario) sizes(arg string, set func(*simulate.Data, uint64)) error {
	all, err := s.call.named(arg)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := s.knownVolume(arg, name); err != nil {
			return err
		}
		n, ok := builtins.Size(all[name])
		if !ok {
			return s.call.errorf(arg, `must give %q a size such as "256Mi", not %s`, name, show(all[name]))
		}
		d := s.play.Data[s.volumeID(name)]
		set(&d, uint64(n))
		s.play.Data[s.volumeID(name)] = d
	}
	return nil
}

func (s *scenario) volumeID(name string) string { return api.VolumeID(s.play.After.Spec.Name, name) }

// knownVolume refuses volumes and folders that no service mounts. A name with a placeholder stands for all that start
// like it.
func (s *scenario) knownVolume(arg, name string) error {
	var names []string
	for _, svc := range slices.Concat(s.play.Before.Spec.Services, s.play.After.Spec.Services) {
		for _, m := range svc.Task.GetMounts() {
			if start, _, filled := strings.Cut(m.Source, "${"); filled && strings.HasPrefix(name, start) {
				return nil
			}
			if m.Type != api.MountTmpfs {
				names = append(names, m.Source)
			}
		}
	}
	if slices.Sort(names); slices.Contains(names, name) {
		return nil
	}
	return hinted(fmt.Errorf("t.simulate: %s names volume %q, which no service mounts", arg, name),
		name, slices.Compact(names))
}

// knownNode refuses a node that the cluster doesn't have.
func (s *scenario) knownNode(arg, name string) error {
	var all []string
	for _, n := range s.play.Nodes {
		all = append(all, n.Name)
	}
	if slices.Contains(all, name) {
		return nil
	}
	return hinted(fmt.Errorf("t.simulate: %s names node %q, which doesn't exist", arg, name), name, all)
}

func movesValue(moves []*simulate.PlayedMove) starlark.Value {
	l := starlark.NewList(nil)
	for _, m := range moves {
		l.Append(starlarkstruct.FromStringDict(starlark.String("move"), starlark.StringDict{
			"volumes": stringList(m.Volumes), "source": starlark.String(m.From), "target": starlark.String(m.To),
			"outcome": starlark.String(m.Outcome), "reason": releasedText(m.Reason),
			"steps": stringList(m.Steps), "stopped": seconds(m.Stopped),
		}))
	}
	return frozen(l)
}

func volumesValue(nodes map[string][]string) starlark.Value {
	all := starlark.NewDict(len(nodes))
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		_ = all.SetKey(starlark.String(name), stringList(nodes[name])) // it isn't frozen yet
	}
	return frozen(all)
}
