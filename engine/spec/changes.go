package spec

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// Changes returns what a change from old (nil: nothing runs) to new would do. The objects are in the order: stack,
// services and jobs, networks, volumes, secrets, configs; within a kind by name, with deletions last. The effect is
// "rollout" if tasks are replaced, "start" and "stop" if tasks are added or removed, "reload" if they reload files,
// "in-place" if they don't notice, and "keeps-value" if a secret won't get the length that it now has. The content of
// configs with private = True is withheld. Changes doesn't know the values of secrets, so it misses the other
// sensitive ones.
func Changes(old, new *api.StackSpec) []*api.Change {
	old = cmp.Or(old, &api.StackSpec{})
	var all []*api.Change
	// A new stack, for which old has no name, only shows the creation of its objects.
	if fields := Diff(stackOnly(old), stackOnly(new)); len(fields) > 0 && old.Name != "" {
		all = append(all, &api.Change{
			Action: api.ChangeUpdate, Kind: api.KindStack, Name: new.Name,
			Effect: api.EffectInPlace, Origin: new.Origin, Fields: fields,
		})
	}
	all = append(all, serviceChanges(old.Services, new.Services)...)
	all = append(all, objectChanges(old.Networks, new.Networks, "network")...)
	all = append(all, objectChanges(old.Volumes, new.Volumes, "volume")...)
	all = append(all, secretChanges(old.Secrets, new.Secrets)...)
	configs := objectChanges(old.Configs, new.Configs, "config")
	WithholdSensitive(configs, old, new, nil)
	return append(all, configs...)
}

func serviceChanges(old, new []*api.ServiceSpec) (all []*api.Change) {
	for _, d := range differences(old, new) {
		d.change.Kind = kindOf(cmp.Or(d.new, d.old))
		d.change.Effect = serviceEffect(d.old, d.new)
		if d.change.Action == api.ChangeUpdate {
			d.change.Fields = autoscaleFields(d.old, d.new, d.change.Fields)
		}
		all = append(all, d.change)
	}
	return all
}

// secretChanges marks generated secrets whose length changed: existing values are kept.
func secretChanges(old, new []*api.SecretSpec) []*api.Change {
	all := objectChanges(old, new, "secret")
	for _, c := range all {
		for _, f := range c.Fields {
			if f.Path == "generate" && f.Old != "" && f.New != "" {
				c.Effect = api.EffectKeepsValue
			}
		}
	}
	return all
}

type object interface {
	proto.Message
	GetName() string
	GetOrigin() string
}

// objectChanges returns the changes to objects that have no tasks.
func objectChanges[T object](old, new []T, kind string) (all []*api.Change) {
	for _, d := range differences(old, new) {
		d.change.Kind = kind
		d.change.Effect = api.EffectNone
		all = append(all, d.change)
	}
	return all
}

// difference is an object that is created (old is nil), deleted (new is nil) or updated.
type difference[T object] struct {
	old, new T
	change   *api.Change // without its kind and effect
}

// differences matches two lists of objects by name. Deletions come last.
func differences[T object](old, new []T) (all []difference[T]) {
	oldByName := map[string]T{}
	for _, o := range old {
		oldByName[o.GetName()] = o
	}
	inNew := map[string]bool{}
	for _, next := range new {
		inNew[next.GetName()] = true
		c := &api.Change{Action: api.ChangeCreate, Name: next.GetName(), Origin: next.GetOrigin()}
		previous, existed := oldByName[next.GetName()]
		if existed {
			c.Action = api.ChangeUpdate
			c.Fields = Diff(previous, next)
		}
		if !existed || len(c.Fields) > 0 {
			all = append(all, difference[T]{old: previous, new: next, change: c})
		}
	}
	for _, o := range old {
		if !inNew[o.GetName()] {
			c := &api.Change{Action: api.ChangeDelete, Name: o.GetName(), Origin: o.GetOrigin(), Kept: isKept(o)}
			all = append(all, difference[T]{old: o, change: c})
		}
	}
	return all
}

// isKept reports whether an object continues to exist after a release that drops it.
func isKept(o object) bool {
	switch o := o.(type) {
	case *api.VolumeSpec, *api.SecretSpec:
		return true
	case *api.NetworkSpec:
		return o.External || IsInOtherStack(o.Name)
	case *api.ConfigSpec:
		return o.External
	}
	return false
}

func kindOf(s *api.ServiceSpec) string {
	if s.Mode == api.ModeJob {
		return api.KindJob
	}
	return api.KindService
}

func serviceEffect(old, new *api.ServiceSpec) string {
	switch {
	case old == nil:
		return api.EffectStart
	case new == nil:
		return api.EffectStop
	case Version(old.Task) != Version(new.Task) || old.Mode != new.Mode:
		return api.EffectRollout
	case !SameRevision(old, new):
		return api.EffectReload
	// With autoscale, the present count is unknown here. Tasks only start or stop for sure if the ranges don't overlap.
	case new.Mode == api.ModeReplicated && minReplicas(new) > MaxReplicas(old):
		return api.EffectStart
	case new.Mode == api.ModeReplicated && MaxReplicas(new) < minReplicas(old):
		return api.EffectStop
	}
	return api.EffectInPlace
}

// stackOnly returns the settings of a stack itself, without its objects.
func stackOnly(s *api.StackSpec) *api.StackSpec {
	return &api.StackSpec{
		Name: s.Name, OnFailure: s.OnFailure, MaxParallel: s.MaxParallel, Labels: s.Labels, Notify: s.Notify,
		Ttl: s.Ttl, Cluster: s.Cluster,
	}
}
