package playtest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/builtins"
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/simulate"
	"orch/engine/spec"
)

// moveSteps are the steps of a move, in their order.
var moveSteps = volumeop.Kinds[api.OperationMove].Steps

// readMoves reads what the operator moves and drains after the release.
func (s *scenario) readMoves() error {
	c := s.call
	// named only checks the type here. Its map would lose the order of the moves.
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
		if err := s.checkNode("drain", name); err != nil {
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
	err := s.checkVolume("move", name)
	if err == nil && hasSource {
		err = s.checkNode("move", from)
	}
	if err == nil && hasTarget {
		err = s.checkNode("move", to)
	}
	return err
}

// sizes reads a number of bytes for some volumes.
func (s *scenario) sizes(arg string, set func(*simulate.Data, uint64)) error {
	return s.call.entries(arg, func(name string, v starlark.Value) error {
		if err := s.checkVolume(arg, name); err != nil {
			return err
		}
		n, ok := builtins.Size(v)
		if !ok {
			return s.call.errorf(arg, `must give %q a size such as "256Mi", not %s`, name, show(v))
		}
		d := s.play.Data[s.volumeID(name)]
		set(&d, uint64(n))
		s.play.Data[s.volumeID(name)] = d
		return nil
	})
}

func (s *scenario) volumeID(name string) string { return api.VolumeID(s.play.After.Spec.Name, name) }

// checkVolume refuses volumes and folders that no service mounts. A name with a placeholder stands for all that start
// like it.
func (s *scenario) checkVolume(arg, name string) error {
	var names []string
	for _, svc := range s.services() {
		for _, m := range svc.Task.GetMounts() {
			if start, _, filled := strings.Cut(m.Source, "${"); filled && strings.HasPrefix(name, start) {
				return nil
			}
			if m.Type != api.MountTmpfs {
				names = append(names, m.Source)
			}
		}
	}
	slices.Sort(names)
	if slices.Contains(names, name) {
		return nil
	}
	return hinted(fmt.Errorf("t.simulate: %s names volume %q, which no service mounts", arg, name),
		name, slices.Compact(names))
}

// checkNode refuses a node that the cluster doesn't have.
func (s *scenario) checkNode(arg, name string) error {
	all := spec.Names(s.play.Nodes)
	if slices.Contains(all, name) {
		return nil
	}
	return hinted(fmt.Errorf("t.simulate: %s names node %q, which doesn't exist", arg, name), name, all)
}

func movesValue(moves []*simulate.PlayedMove) starlark.Value {
	return builtins.ListOf(moves, func(m *simulate.PlayedMove) starlark.Value {
		return starlarkstruct.FromStringDict(starlark.String("move"), starlark.StringDict{
			"volumes": builtins.StringList(m.Volumes), "steps": builtins.StringList(m.Steps),
			"source": starlark.String(m.From), "target": starlark.String(m.To),
			"outcome": starlark.String(m.Outcome), "reason": releasedText(m.Reason), "stopped": seconds(m.Stopped),
		})
	})
}
