package tagcheck

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/security/outbound"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

// target is a tag that is checked once for all the stacks that follow it with the same login. It never changes.
type target struct {
	id          string             // of its row
	host        string             // of its registry
	login       *api.RegistryLogin // nil: the cluster has none for it
	uses        []tags.Use         // at least one
	running     []tags.Running     // one for each digest of the uses, oldest first
	isReleasing bool               // one of the stacks has a release in progress
}

// targets returns the tags that are to be checked, by id.
func targets(v state.View) map[string]*target {
	if whyOff(v) != "" {
		return nil
	}
	all := map[string]*target{}
	for _, st := range v.Stacks() {
		if st.Removed {
			continue
		}
		for _, u := range tags.Uses(v, st.Name) {
			if !u.FollowsTag() || outbound.Registry(v, u.Stack, u.Programs[0].Task) != nil {
				continue
			}
			id := tags.RowID(v, u)
			if all[id] == nil {
				host := registry.HostOf(u.Tag)
				all[id] = &target{id: id, host: host, login: registry.Select(v.RegistryLogins(), host, u.Stack)}
			}
			all[id].add(v, u)
		}
	}
	return all
}

func (t *target) add(v state.View, u tags.Use) {
	t.uses = append(t.uses, u)
	t.isReleasing = t.isReleasing || v.Underway(u.Stack) != nil
	since := firstDeployed(v, u.Stack, u.Image())
	i := slices.IndexFunc(t.running, func(r tags.Running) bool { return r.Digest == u.Digest })
	if i < 0 {
		t.running = append(t.running, tags.Running{Digest: u.Digest, Since: since})
	} else if since.Before(t.running[i].Since) {
		t.running[i].Since = since
	}
	slices.SortStableFunc(t.running, func(a, b tags.Running) int { return a.Since.Compare(b.Since) })
}

func (t *target) runs(digest string) bool {
	return slices.ContainsFunc(t.running, func(r tags.Running) bool { return r.Digest == digest })
}

// trim returns a row, which may be nil, without what the stacks no longer need.
func (t *target) trim(row *api.Tag) *api.Tag {
	if t.isReleasing {
		return row // a rollback would return to the old image, and it would be unknown since when that is outdated
	}
	return tags.Trim(row, t.running)
}

// firstDeployed returns the time of the oldest kept release in which a stack has an image, or zero.
func firstDeployed(v state.View, stack, image string) time.Time {
	hasImage := func(program *api.ServiceSpec) bool { return program.Task.GetImage() == image }
	for _, r := range v.Releases(stack) {
		if slices.ContainsFunc(spec.Programs(r.Spec).Services, hasImage) {
			return r.CreatedAt.AsTime()
		}
	}
	return time.Time{}
}
