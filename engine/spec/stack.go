package spec

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// Changes returns what a change from old (nil: nothing runs) to new would do. The objects are in the order: stack,
// services and jobs, networks, volumes, secrets, configs; within a kind by name, with deletions last. The effect is
// "rollout" if tasks are replaced, "start" and "stop" if tasks are added or removed, "reload" if they reload files,
// "in-place" if they don't notice, and "keeps-value" if a secret won't get the length that it now has. The content of
// private configs is withheld. Changes doesn't know the values of secrets, so it misses configs that are only private
// because they contain one.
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
	all = append(all, compare(old.Networks, new.Networks, kind[*api.NetworkSpec]("network"), nil)...)
	all = append(all, compare(old.Volumes, new.Volumes, kind[*api.VolumeSpec]("volume"), nil)...)
	all = append(all, secretChanges(old.Secrets, new.Secrets)...)
	configs := compare(old.Configs, new.Configs, kind[*api.ConfigSpec]("config"), nil)
	// Only an update shows a config's content. The search for private configs reads every file, so it is skipped
	// otherwise.
	showsContent := slices.ContainsFunc(configs, func(c *api.Change) bool { return c.Action == api.ChangeUpdate })
	if showsContent {
		NewPrivate().Add(old).Add(new).ConcealChanges(configs, old, new)
	}
	return append(all, configs...)
}

func serviceChanges(old, new []*api.ServiceSpec) []*api.Change {
	all := compare(old, new, kindOf, serviceEffect)
	for _, c := range all {
		if c.Action == api.ChangeUpdate {
			c.Fields = autoscaleFields(Find(old, c.Name), Find(new, c.Name), c.Fields)
		}
	}
	return all
}

// secretChanges marks generated secrets whose length changed: existing values are kept.
func secretChanges(old, new []*api.SecretSpec) []*api.Change {
	all := compare(old, new, kind[*api.SecretSpec]("secret"), nil)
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

// compare returns the changes between two lists of objects, which it matches by name. effect says what creating or
// updating one does to tasks, and gets nil as the old version of a new one. It is nil for objects without tasks.
func compare[T object](old, new []T, kind func(T) string, effect func(old, new T) string) []*api.Change {
	oldByName := map[string]T{}
	for _, o := range old {
		oldByName[o.GetName()] = o
	}
	inNew := map[string]bool{}
	var all []*api.Change
	for _, next := range new {
		inNew[next.GetName()] = true
		c := &api.Change{
			Action: api.ChangeCreate, Kind: kind(next), Name: next.GetName(),
			Origin: next.GetOrigin(), Effect: api.EffectNone,
		}
		o, ok := oldByName[next.GetName()] // nil for a new object
		if ok {
			c.Action = api.ChangeUpdate
			c.Fields = Diff(o, next)
			if len(c.Fields) == 0 {
				continue
			}
		}
		if effect != nil {
			c.Effect = effect(o, next)
		}
		all = append(all, c)
	}
	for _, o := range old {
		if !inNew[o.GetName()] {
			c := &api.Change{
				Action: api.ChangeDelete, Kind: kind(o), Name: o.GetName(),
				Origin: o.GetOrigin(), Effect: api.EffectNone, Kept: isKept(o),
			}
			if effect != nil {
				c.Effect = api.EffectStop
			}
			all = append(all, c)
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

// kind returns an argument of compare for objects that all have the same kind.
func kind[T any](name string) func(T) string { return func(T) string { return name } }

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
		Ttl: s.Ttl,
	}
}

// ServiceID returns the id of a service, which is unique in the cluster: "tick/influxdb". A service
// of another stack is referred to by its id, which is returned as it is.
func ServiceID(stack, service string) string {
	if IsInOtherStack(service) {
		return service
	}
	return stack + "/" + service
}

// SplitServiceID is the inverse of ServiceID.
func SplitServiceID(id string) (stack, service string) {
	stack, service, _ = strings.Cut(id, "/")
	return stack, service
}
