// Legacy: the services that builds before 0.1.0 (5521930) have deployed.
//
// Builds before 0.1.0 translated some keys differently, and stored only the result. So the only way to recognize an
// unchanged service is to translate it their way (legacy_builds_forms.go), and to compare the result with what is
// deployed. A service keeps that translation for as long as it gives the tasks that are deployed.

package compose

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// earlierLabel is the label of a stack that lists the services in Target.Earlier.
const earlierLabel = "compose.earlier"

// FindEarlier sets Earlier, Untouched, Released and Unchanged for a first import. releases are the ones that the
// cluster keeps for Stack.
func (t *Target) FindEarlier(releases []*api.Release) {
	t.findReleased()
	t.findWritable(releases)
	isSuccess := func(r *api.Release) bool { return r.Outcome == api.OutcomeSucceeded }
	t.hasSucceeded = slices.ContainsFunc(releases, isSuccess)
	if labels := t.Stack.GetLabels(); labels[projectLabel] != "" {
		t.Earlier = strings.Fields(labels[earlierLabel])
		return
	}
	// A playbook that calls compose() has no labels of ours, so the age of its releases has to tell.
	isEarlier := func(r *api.Release) bool { return r.CausePhrase == nil }
	if t.Stack != nil && (spec.HasYAMLOrigin(t.Stack) || slices.ContainsFunc(releases, isEarlier)) {
		t.Untouched = true
		for _, s := range t.Stack.Services {
			t.Earlier = append(t.Earlier, s.Name)
		}
	}
}

// Deferred counts the services and stacks that keep an older translation.
func (t *Target) Deferred() int {
	n := len(t.Earlier) + len(t.Unbuilt) + len(t.Released)
	for _, whole := range []bool{t.Untouched, t.Unchanged} {
		if whole {
			n++
		}
	}
	return n
}

// DropChanged takes the result of the first import, and ends the older translations of the services whose tasks it
// would replace anyway. It reports whether the target has changed, so that the project has to be imported again.
func (t *Target) DropChanged(next *api.StackSpec) bool {
	before := t.Deferred()
	if before == 0 {
		return false
	}
	old := asDeclared(t.Stack, next)
	next = asDeclared(next, next)
	isChanged := func(name string) bool {
		name, _, _ = strings.Cut(name, "/") // a sidecar changes with its service
		return !hasSameTasks(old, next, name)
	}
	for _, names := range []*[]string{&t.Earlier, &t.Unbuilt, &t.Released} {
		*names = slices.DeleteFunc(*names, isChanged)
	}
	if len(spec.Changes(old, next)) > 0 {
		t.Untouched, t.Unchanged = false, false
	}
	return t.Deferred() != before
}

// asDeclared returns a stack without what the cluster would fill into evaluated.
func asDeclared(s, evaluated *api.StackSpec) *api.StackSpec {
	s = proto.CloneOf(s)
	spec.Normalize(s)
	for _, secret := range s.Secrets {
		secret.Digest = ""
	}
	for _, c := range s.Configs {
		c.Content = nil // the cluster may have withheld it, and the digest says enough
	}
	for _, svc := range s.Services {
		spec.SetImageVolumes(s, svc, nil)
	}
	programs := spec.Programs(evaluated).Services
	for _, svc := range spec.Programs(s).Services {
		i := slices.IndexFunc(programs, func(p *api.ServiceSpec) bool { return p.Name == svc.Name })
		if i < 0 {
			continue
		}
		task, declared := svc.Task, programs[i].Task
		if task.Generation = 0; spec.WithoutDigest(task.Image) == declared.Image {
			task.Image = declared.Image
		}
		if task.Build != nil {
			task.Image, task.Images, task.Build = spec.BuildName(task.Build), nil, spec.WithoutCaches(task.Build)
		}
		for _, ref := range task.Secrets {
			hasDefault := func(f *api.FileRef) bool { return f.Path == ref.Path && f.DefaultMode }
			if ref.Digest, ref.DefaultMode = "", false; slices.ContainsFunc(declared.Secrets, hasDefault) {
				ref.Mode = 0
			}
		}
		for _, r := range svc.Routes {
			r.Digests = nil
		}
	}
	return s
}

// earlier returns the deployed service of a name, or of a sidecar's name, if it keeps the earlier translation.
func (im *importer) earlier(name string) *api.ServiceSpec {
	t := &im.options.Target
	for _, kept := range t.Earlier {
		s := spec.Find(t.Stack.GetServices(), kept)
		isIt := func(side *api.Sidecar) bool { return side.Name == name }
		if kept == name || slices.ContainsFunc(s.GetTask().GetSidecars(), isIt) {
			return s
		}
	}
	return nil
}

// holdsBack reports whether a service keeps the earlier translation. If so, it notes what that means for a key.
func (im *importer) holdsBack(s *service, at []string, what string) bool {
	if im.earlier(s.as) == nil {
		return false
	}
	im.note(at, "%s, as an earlier version of orch deployed it; that ends with the next change of the service's "+
		"image or environment", what)
	return true
}

// isInEarlierUse reports whether a service that keeps the earlier translation has a secret of the cluster.
func (im *importer) isInEarlierUse(secret string) bool {
	return slices.ContainsFunc(im.options.Target.Earlier, func(name string) bool {
		s := im.earlier(name)
		return slices.ContainsFunc(s.GetTask().GetSecrets(), func(f *api.FileRef) bool { return f.Name == secret }) ||
			slices.ContainsFunc(s.GetRoutes(), func(r *api.RouteSpec) bool {
				return slices.Contains(spec.RouteSecrets(r), secret)
			})
	})
}

// stackLabels returns the labels of a stack that is run from its Compose file, or nil.
func (im *importer) stackLabels() node {
	t := &im.options.Target
	if !im.project.Run || t.Untouched {
		return nil
	}
	labels := dict{{key: text(projectLabel), value: text(StackName(im.project.Name))}}
	if len(t.Earlier) > 0 {
		labels = append(labels, part{key: text(earlierLabel), value: text(strings.Join(t.Earlier, " "))})
	}
	return labels
}
