package compose

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// readBuilds sets the images of the services that have a build. It runs after their other keys were read, when it is
// known which variables are secrets.
func (im *importer) readBuilds() {
	built := map[string]*service{} // by the name that Compose would give its image
	for _, s := range im.services {
		if s.replaced || s.keys["build"] == nil {
			continue
		}
		if im.readBuild(s) {
			built[im.imageName(s)] = s
		}
	}
	// A service without a build, such as a worker, may name the image that another one builds.
	for _, s := range im.services {
		if of := built[im.imageName(s)]; of != nil && s.keys["build"] == nil {
			im.useBuild(s, of.args["image"])
		}
	}
}

// imageName returns the name of a service's image in Compose, for comparisons.
func (im *importer) imageName(s *service) string {
	image := cmp.Or(im.vars.source(scalar(s.keys["image"])), im.madeUpTag(s))
	return strings.TrimSuffix(image, ":latest")
}

// madeUpTag returns the name that Compose gives the image of a service that names none.
func (im *importer) madeUpTag(s *service) string { return im.project.Name + "-" + s.name }

// readBuild sets the image of a service with a build, and reports whether orch builds it. If not, the service runs the
// image that `docker compose build` creates; see build_unsupported.go.
func (im *importer) readBuild(s *service) bool {
	hasImage := scalar(s.keys["image"]) != ""
	if hasImage && im.valueOf(s.keys["pull_policy"]) != "build" {
		return im.buildIfMissing(s)
	}
	if !hasImage {
		s.places["image"] = im.place(below(s.path, "build"))
	}
	b := im.steps.supportedBuild(s)
	if b == nil {
		if !hasImage {
			s.args["image"] = im.imageParam(s, im.madeUpTag(s))
		}
		return false
	}
	c := im.buildCall(s, b)
	if !im.options.Deploy {
		im.useBuild(s, c)
		return true
	}
	// Nobody can edit this playbook, so a param such as web_image may name an image to run instead of the build. The
	// pull policy only applies while that param is set.
	image := im.imageParam(s, "")
	pull := s.args["pull"]
	im.useBuild(s, condition{cond: image, yes: image, no: c})
	if pull != nil {
		s.args["pull"] = onlyIf(image, pull)
	}
	return true
}

// buildIfMissing is readBuild for a service that prefers an existing image; see build_missing.go.
func (im *importer) buildIfMissing(s *service) bool {
	at := below(s.path, "build")
	im.buildable = append(im.buildable, s.nameInStack)
	choice := im.steps.buildChoice(s)
	if choice.Instead == "" {
		if choice.Note != "" {
			im.note(at, "%s", choice.Note)
		}
		return false
	}
	b := im.steps.supportedBuild(s)
	if b == nil {
		return false
	}
	c := im.buildCall(s, b)
	im.note(at, "%s", choice.Note)
	im.markBuilt(s, choice.Instead)
	im.useBuild(s, c)
	return true
}

// useBuild replaces the image of a service with a build. It drops the pull policy, which has no effect on a build.
func (im *importer) useBuild(s *service, image node) {
	if im.options.Deploy { // the variables in its name stay params, as scripts may set them
		im.markUsed(scalar(s.keys["image"]))
	}
	s.args["image"] = image
	delete(s.args, "pull")
}

// imageParam returns the param for the image of a service.
func (im *importer) imageParam(s *service, otherwise string) text {
	at := below(s.path, "build")
	name := strings.ReplaceAll(s.nameInStack, "-", "_") + "_image"
	if isDigits(name[:1]) { // a param's name can't start with a digit
		name = "_" + name
	}
	v := im.vars.named(name, im.place(at))
	v.value = text(otherwise)
	v.hasDefault = true
	v.users = []string{s.name}
	return im.useAt(at, use{v: v})
}

// contextText returns the path of a build's context for the playbook.
func contextText(context string) text {
	if strings.HasPrefix(context, "@") { // a playbook would take it for the name of a package
		context = "./" + context
	}
	return text(context)
}

// buildCall returns the call of build() for a definition that checkBuild has accepted as b.
func (im *importer) buildCall(s *service, b *api.BuildSpec) *call {
	at := below(s.path, "build")
	c := fn("build", contextText(b.Context))
	if b.Dockerfile != "Dockerfile" {
		c.with("dockerfile", text(b.Dockerfile))
	}
	for key, v := range im.supportedKeys(at, s.keys["build"]) {
		switch here := below(at, key); key {
		case "context", "dockerfile":
			continue // set above
		case "target":
			c.with(key, im.defaultToEmpty(here, scalar(v)))
		case "args":
			c.with(key, im.buildArgs(s, here, v))
		case "secrets":
			c.with(key, im.buildSecrets(here, v, b.Secrets))
		case "additional_contexts":
			var all dict
			for _, name := range slices.Sorted(maps.Keys(b.Contexts)) {
				all = append(all, part{key: text(name), value: contextText(b.Contexts[name])})
			}
			c.with("contexts", all)
		case "ssh":
			c.with(key, texts(b.Ssh))
		case "cache_from", "cache_to":
			c.with(key, unlessEmpty(texts(im.steps.buildCaches(here, v))))
		case "platforms":
			c.with(key, texts(b.Platforms))
		default:
			im.reportUnhandled(here)
		}
	}
	return c
}

func (im *importer) buildArgs(s *service, at []string, v any) (all dict) {
	for _, p := range im.pairs(at, v) {
		var value node
		if p.value != nil {
			value = im.defaultToEmpty(p.path, *p.value)
		} else {
			value = im.fromShell(s, p)
		}
		all = slices.DeleteFunc(all, func(x part) bool { return x.key == text(p.name) }) // the last one wins
		all = append(all, part{key: text(p.name), value: value, at: im.place(p.path)})
	}
	return all
}

func (im *importer) buildSecrets(at []string, v any, secrets []*api.BuildSecret) (all dict) {
	for i, x := range listOf(v) {
		im.noteUnsupportedKeys(below(at, strconv.Itoa(i)), x)
	}
	for _, s := range secrets {
		c := fn("secret", text(ServiceName(s.Id)))
		if s.Env != "" {
			c.with("from_env", text(s.Env))
			im.passBuildVariable(at, s.Env)
		} else {
			c.with("from_file", text(s.File))
		}
		all = append(all, part{key: text(s.Id), value: c})
	}
	return all
}

// passBuildVariable hands the project's value for the secret of a build to the command that builds. A playbook that is
// saved has no .env, so it needs the variable in the shell.
func (im *importer) passBuildVariable(at []string, name string) {
	value := im.project.Values[name]
	switch {
	case value == "":
		return // the build asks for the variable
	case im.options.Deploy:
		im.buildVariables[name] = value
	default:
		im.note(at, "the playbook reads %s from your shell, not from .env: export it before you deploy", name)
	}
}

// defaultToEmpty makes the variables in t that have no value empty, as Compose does, if only builds use them: a
// deployment that sets the image doesn't need them.
func (im *importer) defaultToEmpty(at []string, t text) text {
	for _, u := range im.vars.used(t) {
		if u.v.hasDefault || u.v.isTaskAttribute || u.from.isRequired() {
			continue
		}
		if !im.isUsedOutsideBuilds(u.v, nil, im.model) {
			u.v.hasDefault = true
			im.note(at, "%s has no value in .env: the build gets an empty one, unless you set it", u.v.name)
		}
	}
	return t
}

// isUsedOutsideBuilds reports whether the part of the project at a path uses a variable other than in a build.
func (im *importer) isUsedOutsideBuilds(v *variable, at []string, x any) bool {
	if serviceKey(at) == "build" {
		return false
	}
	switch x := x.(type) {
	case text:
		return slices.ContainsFunc(im.vars.used(x), func(u use) bool { return u.v == v })
	case []any:
		return slices.ContainsFunc(x, func(e any) bool { return im.isUsedOutsideBuilds(v, at, e) })
	case map[string]any:
		for key, e := range x {
			if im.isUsedOutsideBuilds(v, below(at, key), e) {
				return true
			}
		}
	}
	return false
}
