package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// This file translates the named contexts, SSH access and caches of builds. 0.1.0 left caches out, and didn't build an
// image that needs one of the others.

const notBuilt = "orch doesn't build the image, but runs the one from `docker compose build`"

func hasContextsOrSSH(b *api.BuildSpec) bool { return len(b.GetContexts())+len(b.GetSsh()) > 0 }

// FindUnbuilt sets Unbuilt for a first import. next is the result of one without a target.
func (t *Target) FindUnbuilt(next *api.StackSpec) {
	isUnbuilt := map[string]bool{}
	for _, s := range spec.Programs(t.Stack).Services {
		isUnbuilt[s.Name] = s.Task.GetBuild() == nil
	}
	for _, s := range spec.Programs(next).Services {
		if isUnbuilt[s.Name] && hasContextsOrSSH(s.Task.GetBuild()) {
			t.Unbuilt = append(t.Unbuilt, s.Name)
		}
	}
}

// staysUnbuilt reports whether a service keeps the translation of 0.1.0 for its build, and notes that.
func (im *importer) staysUnbuilt(s *service, at []string, b *api.BuildSpec) bool {
	switch t := &im.options.Target; {
	case t.OldEngines && hasContextsOrSSH(b):
		im.note(at, "%s: ssh and additional_contexts need `orch upgrade` first", notBuilt)
	case slices.ContainsFunc(t.Unbuilt, func(name string) bool { return path.Base(name) == s.as }):
		im.note(at, "%s, as it is deployed; that ends with `orch deploy --rebuild`, or with the next change of the "+
			"service's image or environment", notBuilt)
	default:
		return false
	}
	return true
}

func (im *importer) namedContexts(at []string, v any) (map[string]string, error) {
	all := map[string]string{}
	for _, p := range im.pairs(below(at, "additional_contexts"), v) {
		switch name, value := p.name, string(labelValue(p)); {
		case strings.HasPrefix(value, spec.ImageContext):
			all[name] = value
		case strings.HasPrefix(value, "service:"):
			return nil, fmt.Errorf("its context %s is another service: make that a stage of the Dockerfile", name)
		case isRemoteContext(value):
			return nil, fmt.Errorf("its context %s is a URL: check it out, and name the folder", name)
		default:
			all[name] = im.fromPlaybook(im.absolute(im.project.Dir, value))
		}
	}
	return all, nil
}

func (im *importer) buildSSH(at []string, v any) (all []string) {
	for _, p := range im.pairs(below(at, "ssh"), v) {
		switch id, file := p.name, string(labelValue(p)); {
		case file == "":
			all = append(all, id)
		case strings.HasPrefix(file, "~/"):
			all = append(all, id+"="+file)
		default:
			all = append(all, id+"="+im.machinePath(file))
		}
	}
	slices.Sort(all)
	return all
}

// machinePath returns a path of the project as the playbook writes it, unless it is absolute.
func (im *importer) machinePath(p string) string {
	if path.IsAbs(p) {
		return p
	}
	return im.fromPlaybook(im.absolute(im.project.Dir, p))
}

// buildCaches returns the caches that can be carried over. The others are no reason not to build.
func (im *importer) buildCaches(at []string, v any) (all []string) {
	for _, x := range listOf(v) {
		value := string(scalar(x))
		cache, err := spec.ParseBuildCache(value)
		isSecret := func(field string) bool {
			key, _, _ := strings.Cut(field, "=")
			return secretive(key) || key == "ghtoken"
		}
		switch key := ownKey(at); {
		case im.options.Target.OldEngines:
			im.note(at, "%s is left out: it needs `orch upgrade` first", key)
			return nil
		case slices.ContainsFunc(cache, isSecret) || credentials.MatchString(value):
			im.note(at, "a cache in %s is left out: the release would show its credentials, so pass those to Docker "+
				"in its environment", key)
		case err != nil:
			im.note(at, "a cache in %s is left out: %v", key, err)
		default:
			all = append(all, spec.MapCacheFolder(value, im.machinePath))
		}
	}
	return all
}
