package builtins

import (
	"slices"
	"time"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/spec/hours"
)

var refreshFunc = &Func{
	Name: "refresh",
	Doc: "Lets the cluster install the newer images of a service's tags by itself. Pass it to service() as refresh.\n" +
		"All tags of a stack that are due become one release, in which each service rolls out as its update says. " +
		"Jobs and sidecars with such a tag follow it. A service that writes to a volume gets a fresh backup first, " +
		"or isn't updated. An image that was rolled back isn't tried again. `orch image outdated` shows what " +
		"comes next, or why nothing does.",
	Returns: "refresh",
	Params: []Param{
		{Name: "hours", Kind: textKind, Position: true,
			Doc: `When a refresh may begin, such as "Tue-Thu 03:00-05:00 Europe/Berlin". Without days it means every ` +
				"day, and without a time zone UTC. A rollout that has begun may continue after these hours."},
		{Name: "min_age", Kind: durationKind, Default: `"3d"`,
			Doc: "How long ago the cluster must have first seen an image under the tag. If the tag returns to " +
				"an earlier image meanwhile, it isn't installed. A later image doesn't stop it, or a tag that moves " +
				"often would never be refreshed."},
	},
	Elsewhere: map[string]string{"window": "use hours", "schedule": "use hours", "after": "use min_age"},
	Example:   `refresh = refresh("Tue-Thu 03:00-05:00 Europe/Berlin", min_age = "3d")`,
	build:     func(c *call) (starlark.Value, error) { return c.refresh(), nil },
}

func (c *call) refresh() *Value {
	policy := &api.RefreshPolicy{Hours: c.str("hours"), MinAge: c.duration("min_age")}
	if _, err := hours.Parse(policy.Hours); err != nil && c.has("hours") {
		c.errorf("hours", "hours: %v", err)
	}
	return c.newValue("refresh", policy.Hours, policy, nil)
}

// setRefresh gives a service its policy for refreshes. It needs the service's sidecars.
func (c *call) setRefresh(s *api.ServiceSpec) {
	given := get[*Value](c, "refresh")
	if given == nil || s.Task.Runtime != api.RuntimeDocker { // a process ignores it, as it ignores its image
		return
	}
	c.bad = c.bad || given.bad // so that the stack doesn't report its errors again
	s.Refresh = given.spec.(*api.RefreshPolicy)
	images := imagesWithTags(s)
	if len(images) == 0 {
		c.errorf("refresh", "refresh installs the newer images of a registry's tag, but %s: leave it out",
			whyNoTag(s.Task))
	}
	for _, image := range images {
		if spec.TagOf(image) == spec.LatestTag && spec.HasData(s.Task) {
			c.errorf("refresh", "refresh would take %q to its next major version, which may not start on the "+
				"service's data: give the image a tag with its major version", image)
		}
	}
}

// imagesWithTags returns the images of a service and its sidecars that follow a tag.
func imagesWithTags(s *api.ServiceSpec) (images []string) {
	for _, program := range spec.Programs(&api.StackSpec{Services: []*api.ServiceSpec{s}}).Services {
		if spec.HasMutableTag(program.Task) {
			images = append(images, program.Task.Image)
		}
	}
	return images
}

func whyNoTag(t *api.TaskSpec) string {
	switch {
	case t.Build != nil:
		return "the image is built, and only a deployment with --refresh builds it on a newer base"
	case t.Pull == api.PullNever:
		return "the image is never pulled"
	default:
		return "the image is pinned by its digest"
	}
}

// warnIfNeverRefreshed warns about what keeps a service's policy for refreshes from taking effect.
func (b *stackBuilder) warnIfNeverRefreshed(s *api.ServiceSpec) {
	if s.Refresh == nil {
		return
	}
	for _, image := range imagesWithTags(s) {
		b.warnIfTagIsHeldBack(s, image)
	}
	for _, m := range s.Task.Mounts {
		switch {
		case !spec.WritesData(m):
			continue
		case m.Type == api.MountBind:
			b.warn(s.Origin, "service %q is never refreshed by itself, because orch can't back up its host folder %s "+
				"first: mount that read-only, or keep the data in a volume with a backup", s.Name, spec.Shown(m.Source))
		case b.isNeverBackedUp(spec.DeclaredVolume(b.spec, m.Source)):
			b.warn(s.Origin, "service %q is never refreshed by itself, because its volume %q has no backup: declare "+
				"one, or mount the volume read-only", s.Name, spec.Shown(m.Source))
		}
	}
}

func (b *stackBuilder) isNeverBackedUp(v *api.VolumeSpec) bool {
	return v.Backup == nil && !spec.MayGetDefaultBackup(b.spec, v)
}

// warnIfTagIsHeldBack warns if another service has the same image as s, but no policy or no hours in common with it.
func (b *stackBuilder) warnIfTagIsHeldBack(s *api.ServiceSpec, image string) {
	for _, other := range b.spec.Services {
		if other.Mode == api.ModeJob || !slices.Contains(imagesWithTags(other), image) {
			continue
		}
		if other.Refresh == nil {
			b.warn(s.Origin, "service %q is never refreshed by itself, because %q runs %s too, and a tag moves for "+
				"the whole stack: give both the same refresh", s.Name, other.Name, image)
			return
		}
		if areDisjoint(s.Refresh.Hours, other.Refresh.Hours) {
			b.warn(s.Origin, "service %q is never refreshed by itself, because %q runs %s too, and their hours "+
				"don't overlap: give both the same refresh", s.Name, other.Name, image)
			return
		}
	}
}

// areDisjoint reports whether two valid hours overlap neither in winter nor in summer. An evaluation has no clock, so
// the year is arbitrary.
func areDisjoint(a, b string) bool {
	first, firstErr := hours.Parse(a)
	second, secondErr := hours.Parse(b)
	if firstErr != nil || secondErr != nil {
		return false
	}
	overlapsIn := func(month time.Month) bool {
		start := time.Date(2030, month, 1, 0, 0, 0, 0, time.UTC)
		return !hours.NextCommon([]*hours.Hours{first, second}, start).IsZero()
	}
	return !overlapsIn(time.January) && !overlapsIn(time.July)
}
