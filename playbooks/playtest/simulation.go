package playtest

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"go.starlark.net/starlark"
	"go.starlark.net/starlarkstruct"

	"orch/builtins"
	"orch/engine/control/rollout"
	"orch/engine/simulate"
)

// simulationValue returns the result of t.simulate.
func simulationValue(p *simulate.Played) starlark.Value {
	d := starlark.StringDict{
		"release":       starlark.String(p.Outcome),
		"duration":      seconds(p.Took),
		"events":        builtins.ListOf(p.Events, releasedText),
		"notifications": notificationsValue(p.Notifications),
		"moves":         movesValue(p.Moves),
		"refreshes":     refreshesValue(p.Refreshes),
		"volumes":       builtins.DictOf(p.Volumes, builtins.StringList),
	}
	addMethod := func(name string, more []param, do func(*call, *simulate.ServicePlayed) (starlark.Value, error)) {
		m := &method{name: name, params: append([]param{{name: "service", position: true}}, more...)}
		m.do = func(_ *tester, c *call) (starlark.Value, error) {
			s, err := c.playedService(p)
			if err != nil {
				return nil, err
			}
			return do(c, s)
		}
		d[name] = m.builtin(nil)
	}
	addGetter := func(name string, value func(*simulate.ServicePlayed) starlark.Value) {
		addMethod(name, nil, func(_ *call, s *simulate.ServicePlayed) (starlark.Value, error) { return value(s), nil })
	}
	addGetter("outcome", func(s *simulate.ServicePlayed) starlark.Value { return starlark.String(s.Outcome) })
	addGetter("ops", func(s *simulate.ServicePlayed) starlark.Value { return builtins.Frozen(opsValue(s.Ops)) })
	addGetter("tasks", func(s *simulate.ServicePlayed) starlark.Value { return builtins.Frozen(tasksValue(s.Tasks)) })
	addGetter("alerts", func(s *simulate.ServicePlayed) starlark.Value {
		all := starlark.NewDict(len(s.Alerts))
		for _, a := range s.Alerts {
			_ = all.SetKey(starlark.String(a.Name), starlark.String(a.Reason)) // it isn't frozen yet
		}
		return builtins.Frozen(all)
	})
	addGetter("max_unavailable", func(s *simulate.ServicePlayed) starlark.Value {
		return starlark.MakeInt(s.Unavailable)
	})
	addGetter("not_refreshed", func(s *simulate.ServicePlayed) starlark.Value {
		return starlark.String(s.NotRefreshed)
	})
	addGetter("max_surge", func(s *simulate.ServicePlayed) starlark.Value { return starlark.MakeInt(s.Surge) })
	addMethod("running", []param{{name: "version", text: "None", position: true}}, running)
	addMethod("scaling", nil, func(c *call, s *simulate.ServicePlayed) (starlark.Value, error) {
		return scalingValue(c, s.Scaled, p.Started())
	})
	reason := &method{name: "reason", params: []param{{name: "service", text: "None", position: true}}}
	reason.do = func(_ *tester, c *call) (starlark.Value, error) {
		if c.value("service") == starlark.None {
			return releasedText(p.Reason), nil
		}
		s, err := c.playedService(p)
		if err != nil {
			return nil, err
		}
		return releasedText(s.Reason), nil
	}
	d["reason"] = reason.builtin(nil)
	return builtins.Frozen(starlarkstruct.FromStringDict(starlark.String("simulation"), d))
}

// playedService returns the service that a call names.
func (c *call) playedService(p *simulate.Played) (*simulate.ServicePlayed, error) {
	name, err := c.text("service")
	if err != nil {
		return nil, err
	}
	if s := p.Services[name]; s != nil {
		return s, nil
	}
	err = fmt.Errorf("%s: the simulation has no service %q", c.method.name, name)
	return nil, hinted(err, name, slices.Sorted(maps.Keys(p.Services)))
}

func running(c *call, s *simulate.ServicePlayed) (starlark.Value, error) {
	version, err := c.text("version")
	if err != nil {
		return nil, err
	}
	if version != "" && version != string(simulate.OldVersion) && version != string(simulate.NewVersion) {
		return nil, c.errorf("version", `must be "old" or "new", not %q`, version)
	}
	n := 0
	for _, t := range s.Tasks {
		if t.Serving && (version == "" || version == string(t.Version)) {
			n++
		}
	}
	return starlark.MakeInt(n), nil
}

func opsValue(ops []simulate.PlayedOp) starlark.Value {
	return builtins.ListOf(ops, func(op simulate.PlayedOp) starlark.Value {
		ended := starlark.Value(starlark.None)
		if op.Ended >= 0 {
			ended = seconds(op.Ended)
		}
		return starlarkstruct.FromStringDict(starlark.String("op"), starlark.StringDict{
			"kind": starlark.String(op.Kind), "text": releasedText(rollout.Text(op.Op)),
			"slots": builtins.StringList(op.Slots), "nodes": builtins.StringList(op.On),
			"failed": builtins.StringList(op.Failed), "ok": starlark.Bool(op.Ok), "reason": releasedText(op.Reason),
			"engine": starlark.Bool(op.Engine), "at": seconds(op.At), "ended": ended,
		})
	})
}

func tasksValue(tasks []simulate.PlayedTask) starlark.Value {
	return builtins.ListOf(tasks, func(t simulate.PlayedTask) starlark.Value {
		return starlarkstruct.FromStringDict(starlark.String("task"), starlark.StringDict{
			"slot": starlark.String(t.Slot), "version": starlark.String(t.Version),
			"node": starlark.String(t.Node), "state": starlark.String(t.State),
		})
	})
}

func notificationsValue(all []simulate.Notification) starlark.Value {
	return builtins.ListOf(all, func(n simulate.Notification) starlark.Value {
		return starlarkstruct.FromStringDict(starlark.String("notification"), starlark.StringDict{
			"to": starlark.String(n.To), "type": starlark.String(n.Type), "text": releasedText(n.Text),
			"at": seconds(n.At),
		})
	})
}

// seconds returns an int for whole seconds, or else a float.
func seconds(d time.Duration) starlark.Value {
	if d%time.Second == 0 {
		return starlark.MakeInt64(int64(d / time.Second))
	}
	return starlark.Float(d.Seconds())
}
