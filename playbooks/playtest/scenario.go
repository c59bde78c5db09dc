package playtest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/spec"
)

// scenario reads what happens to tasks and nodes in a simulation.
type scenario struct {
	call  *call
	play  *simulate.Play
	rules []fateRule
	// labels are those of the nodes, by id.
	labels map[string]map[string]string
}

// fateRule is a fate and the tasks that have it.
type fateRule struct {
	service, slot string           // slot "": all slots
	version       simulate.Version // "": both versions
	scope         fateScope
	label, value  string // of the node; label "": any node
	apply         func(*simulate.Fate)
}

// fateScope says whether a fate also applies to the tasks that run before the release.
type fateScope int

const (
	freshTasks fateScope = iota // only those that are created after the release has started
	allTasks
)

// readFates reads the arguments that say how tasks behave: when they are ready, crash or fail requests.
func (s *scenario) readFates() error {
	if err := s.durations("start", s.addStartTime); err != nil {
		return err
	}
	if err := s.eachTarget("unhealthy", s.addUnhealthy); err != nil {
		return err
	}
	if err := s.eachTarget("crash", s.addCrash); err != nil {
		return err
	}
	if err := s.readResponses(); err != nil {
		return err
	}
	if len(s.rules) > 0 {
		s.play.Fate = s.fate
	}
	return nil
}

func (s *scenario) addStartTime(target string, d *time.Duration) error {
	if d == nil {
		return nil // None means the default
	}
	return s.addFate("start", target, allTasks, func(f *simulate.Fate) { f.Start = *d })
}

func (s *scenario) addUnhealthy(target string, after *time.Duration) error {
	return s.addFate("unhealthy", target, freshTasks, func(f *simulate.Fate) {
		f.UnhealthyAfter = after
		f.NeverReady = after == nil
	})
}

func (s *scenario) addCrash(target string, after *time.Duration) error {
	if node, ok := strings.CutPrefix(target, "node:"); ok {
		return s.nodeDown(node, after)
	}
	return s.addFate("crash", target, freshTasks, func(f *simulate.Fate) {
		f.Crash = after
		f.CrashesBeforeReady = after == nil
		if f.CrashesBeforeReady {
			f.Crash = new(time.Duration)
		}
	})
}

// fate returns the fate of a task.
func (s *scenario) fate(t *api.Task, is simulate.Version, fresh bool) (f simulate.Fate) {
	_, slot := spec.SplitServiceID(t.SlotId)
	_, service := spec.SplitServiceID(t.ServiceId)
	for _, x := range s.rules {
		if x.service != service {
			continue
		}
		if !fresh && x.scope == freshTasks {
			continue // the task is from before the release
		}
		matchesSlot := x.slot == "" || x.slot == slot
		matchesVersion := x.version == "" || x.version == is
		matchesNode := x.label == "" || s.labels[t.NodeId][x.label] == x.value
		if matchesSlot && matchesVersion && matchesNode {
			x.apply(&f)
		}
	}
	return f
}

// eachTarget reads a list of names, or a dict of them with durations.
func (s *scenario) eachTarget(arg string, do func(name string, after *time.Duration) error) error {
	v, given := s.call.args[arg]
	if !given {
		return nil
	}
	if _, ok := v.(*starlark.Dict); ok {
		return s.durations(arg, do)
	}
	names, err := s.call.list(arg)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := do(name, nil); err != nil {
			return err
		}
	}
	return nil
}

// durations reads a dict of durations by name, in which None becomes nil.
func (s *scenario) durations(arg string, do func(name string, d *time.Duration) error) error {
	return s.call.entries(arg, func(name string, v starlark.Value) error {
		if v == starlark.None {
			return do(name, nil)
		}
		text, ok := starlark.AsString(v)
		d, err := time.ParseDuration(text)
		if !ok || err != nil || d < 0 {
			return s.call.errorf(arg, `must give %q a duration such as "20s", not %s`, name, show(v))
		}
		return do(name, &d)
	})
}

// addFate adds a fate for the tasks that target names: "web@new", "web.2@old", or, with
// allTasks, also "web".
func (s *scenario) addFate(arg, target string, scope fateScope, apply func(*simulate.Fate)) error {
	tasks, where, placed := strings.Cut(target, " on ")
	name, version, hasVersion := strings.Cut(tasks, "@")
	x := fateRule{service: name, version: simulate.Version(version), scope: scope, apply: apply}
	if placed {
		if err := s.readNodeLabel(arg, target, where, &x); err != nil {
			return err
		}
	}
	if i := strings.IndexByte(name, '.'); i >= 0 {
		x.service, x.slot = name[:i], name
	}
	if err := s.checkService(arg, x.service); err != nil {
		return err
	}
	if hasVersion || scope == freshTasks { // unhealthy and crash require a version
		if err := s.checkVersion(arg, target, name, x); err != nil {
			return err
		}
	}
	if err := s.checkSlot(arg, target, x); err != nil {
		return err
	}
	s.rules = append(s.rules, x)
	return nil
}

// checkVersion refuses a target whose version no task can have. name is the part of the target before the @.
func (s *scenario) checkVersion(arg, target, name string, x fateRule) error {
	before := simulate.VersionOf(s.play.Before.Spec, x.service)
	after := simulate.VersionOf(s.play.After.Spec, x.service)
	switch {
	case x.version != simulate.OldVersion && x.version != simulate.NewVersion:
		return s.call.errorf(arg, `names %q: write "%s@new" or "%s@old"`, target, name, name)
	case before == after:
		return s.call.errorf(arg, "names %q, but service %q is the same in both releases; "+
			"use before = {...} to change it", target, x.service)
	case x.version == simulate.OldVersion && before == "":
		return s.call.errorf(arg, "names %q, but the older release has no service %q", target, x.service)
	case x.version == simulate.NewVersion && after == "":
		return s.call.errorf(arg, "names %q, but the new release has no service %q", target, x.service)
	}
	return nil
}

// readNodeLabel reads the label of the nodes that a target is restricted to.
func (s *scenario) readNodeLabel(arg, target, where string, x *fateRule) error {
	var known bool
	x.label, x.value, known = strings.Cut(where, "=")
	if !known {
		return s.call.errorf(arg, `names %q: write "on LABEL=VALUE", as in "web@new on zone=b"`, target)
	}
	s.labels = map[string]map[string]string{}
	var all []string
	for _, n := range s.play.Nodes {
		s.labels[n.Id] = n.Labels
		for key, value := range n.Labels {
			all = append(all, key+"="+value)
		}
	}
	slices.Sort(all)
	if slices.Contains(all, where) {
		return nil
	}
	err := fmt.Errorf("t.simulate: %s names %q, but no node has the label %s", arg, target, where)
	return hinted(err, where, slices.Compact(all))
}

// checkSlot refuses slots that neither the service nor a surge of it can have.
func (s *scenario) checkSlot(arg, target string, x fateRule) error {
	n, err := strconv.Atoi(strings.TrimPrefix(x.slot, x.service+"."))
	if err != nil {
		return nil // a slot of a global service, or all slots
	}
	maxReplicas := int32(0)
	for _, svc := range s.services() {
		if svc.Name == x.service {
			maxReplicas = max(maxReplicas, spec.MaxReplicas(svc))
		}
	}
	if n < 1 || n > 2*int(maxReplicas) { // a surge can double the number of slots
		return s.call.errorf(arg, "names %q, but service %q has only %d slots", target, x.service, maxReplicas)
	}
	return nil
}

func (s *scenario) nodeDown(name string, after *time.Duration) error {
	if err := s.checkNode("crash", name); err != nil {
		return err
	}
	if s.play.Down == nil {
		s.play.Down = map[string]time.Duration{}
	}
	s.play.Down[name] = -1 // once the first new task is ready
	if after != nil {
		s.play.Down[name] = *after
	}
	return nil
}

// checkProbed refuses names that are neither that of a service nor SERVICE:ALERT.
func (s *scenario) checkProbed(name string) error {
	if !strings.Contains(name, ":") {
		return s.checkService("probes", name)
	}
	var all []string
	for _, svc := range s.play.After.Spec.Services {
		for _, a := range svc.Alerts {
			all = append(all, svc.Name+":"+a.Name)
		}
	}
	if slices.Contains(all, name) {
		return nil
	}
	return hinted(fmt.Errorf("t.simulate: probes names alert %q, which doesn't exist", name), name, all)
}

// checkService refuses services that neither release has.
func (s *scenario) checkService(arg, service string) error {
	names := slices.Sorted(slices.Values(spec.Names(s.services())))
	if slices.Contains(names, service) {
		return nil
	}
	err := fmt.Errorf("t.simulate: %s names service %q, which doesn't exist", arg, service)
	return hinted(err, service, slices.Compact(names))
}

// readProbes reads the results of probes.
func (s *scenario) readProbes() error {
	s.play.Probes = map[string][]bool{}
	return s.call.entries("probes", func(name string, given starlark.Value) error {
		if err := s.checkProbed(name); err != nil {
			return err
		}
		list, ok := given.(starlark.Iterable)
		if one, is := given.(starlark.Bool); is {
			list, ok = starlark.NewList([]starlark.Value{one}), true
		}
		if !ok {
			return s.call.errorf("probes", "must give %q a list of True and False, not %s", name, show(given))
		}
		for v := range starlark.Elements(list) {
			answer, ok := v.(starlark.Bool)
			if !ok {
				return s.call.errorf("probes", "must give %q a list of True and False, not of %s", name, show(v))
			}
			s.play.Probes[name] = append(s.play.Probes[name], bool(answer))
		}
		return nil
	})
}
