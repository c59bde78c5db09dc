package compose

import (
	"fmt"
	"path"
	"strings"

	"orch/internal/lazyregexp"
	"orch/playbooks/compose/traefik"
)

// This file describes the project to package traefik.

// traefikProject returns the project as Traefik sees it. It is empty if it has Traefik 1, which has other labels, so
// that it stays and reads them.
func (im *importer) traefikProject() *traefik.Project {
	p := &traefik.Project{
		Name: im.project.Name, IsUse: IsUse, StackName: StackName, Note: im.note, Todo: im.routeTodo,
		Secret:  im.routeSecret,
		Resolve: func(t string) (string, bool) { return im.vars.resolve(text(t)) },
		Source:  func(t string) string { return im.vars.source(text(t)) },
		Fix:     func(at []string, t string) string { return im.substitute(at, text(t)) },
		Size: func(at []string, t string) (traefik.Value, string) {
			size := im.size(at, text(t))
			return size, im.printed(size)
		},
		Open: im.openForTraefik,
	}
	for _, s := range im.services {
		seen := im.traefikService(s)
		name, tag := im.imageNameAndTag(s)
		if runsTraefik(s, name) {
			if major, _, _ := strings.Cut(strings.TrimPrefix(tag, "v"), "."); major == "1" {
				return &traefik.Project{}
			}
			isCustom := name != "traefik" || s.keys["build"] != nil
			seen.Proxy = func() *traefik.Container { return im.replaceProxy(s, isCustom) }
		}
		p.Services = append(p.Services, seen)
	}
	return p
}

// imageNameAndTag returns traefik and v3 for the image docker.io/library/traefik:v3@DIGEST.
func (im *importer) imageNameAndTag(s *service) (name, tag string) {
	image, _, _ := strings.Cut(im.valueOf(s.keys["image"]), "@")
	name, tag, _ = strings.Cut(path.Base(image), ":")
	return name, tag
}

// runsTraefik recognizes Traefik by its image, by the name of a service that is built, or by its flags.
func runsTraefik(s *service, imageName string) bool {
	if imageName == "traefik" {
		return true
	}
	if s.name == "traefik" && s.keys["build"] != nil {
		return true
	}
	return s.keys["command"] != nil && traefikFlag.MatchString(fmt.Sprint(s.keys["command"]))
}

// traefikFlag tells that a service runs Traefik from an image of its own.
var traefikFlag = lazyregexp.New(`(?i)--(providers\.(docker|swarm)|entrypoints\.[\w-]+\.address)\b`)

func (im *importer) traefikService(s *service) *traefik.Service {
	owner := im.mainService(s)
	seen := &traefik.Service{
		Name: s.name, As: owner.nameInStack, At: s.path, IsJob: s.isJob,
		HasProfiles: len(s.profiles) > 0, HasLabelFile: !isUnset(s.keys["label_file"]),
		IsReachable: !s.isJob && len(s.profiles)+len(owner.profiles) == 0 && owner.keys["network_mode"] == nil,
		Names:       []string{s.name, string(scalar(s.keys["container_name"])), string(scalar(s.keys["hostname"]))},
	}
	containerLabels := im.pairs(below(s.path, "labels"), s.keys["labels"])
	deployLabels := im.pairs(below(below(s.path, "deploy"), "labels"), mapOf(s.keys["deploy"])["labels"])
	for _, p := range append(containerLabels, deployLabels...) {
		seen.Labels = append(seen.Labels, traefik.Label{Name: p.name, Value: string(valueOrEmpty(p)), At: p.path})
	}
	for _, network := range mapOf(s.keys["networks"]) {
		for _, alias := range aliasesOn(network) {
			seen.Names = append(seen.Names, string(alias))
		}
	}
	return seen
}

func (im *importer) openForTraefik(path string) *traefik.Found {
	found := im.open(path)
	if found == nil {
		return nil
	}
	seen := &traefik.Found{Dir: found.Dir, More: found.More}
	for _, f := range found.Files {
		seen.Paths = append(seen.Paths, f.Path)
		seen.Content = f.Content // it is only read if this is the only file
	}
	return seen
}
