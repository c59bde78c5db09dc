package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/spec"
)

// This file translates the named contexts, SSH access and caches of builds.

func (im *importer) namedContexts(at []string, v any) (map[string]string, error) {
	all := map[string]string{}
	for _, p := range im.pairs(below(at, "additional_contexts"), v) {
		name := p.name
		value := string(valueOrEmpty(p))
		switch {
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
		id := p.name
		file := string(valueOrEmpty(p))
		switch {
		case file == "": // the build uses the SSH agent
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
			return isSecretName(key) || key == "ghtoken" // for the cache of GitHub Actions
		}
		switch key := ownKey(at); {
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
