package compose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// builds sets the images of the services that have a build. It runs after their other keys were read, when it is known
// which variables are secrets.
func (im *importer) builds() {
	built := map[string]*service{} // by the name that Compose would give its image
	for _, s := range im.services {
		if !s.replaced && s.node["build"] != nil && im.build(s) {
			built[im.imageName(s)] = s
		}
	}
	for _, s := range im.services {
		if of := built[im.imageName(s)]; of != nil && s.node["build"] == nil {
			im.useBuild(s, of.args["image"])
		}
	}
}

// imageName returns the name of a service's image in Compose, for comparisons.
func (im *importer) imageName(s *service) string {
	image := cmp.Or(im.vars.source(scalar(s.node["image"])), im.project.Name+"-"+s.name)
	return strings.TrimSuffix(image, ":latest")
}

// build sets the image of a service with a build, and reports whether orch builds it. If not, the service runs the
// image that `docker compose build` creates, so that no file is refused for what its build needs.
func (im *importer) build(s *service) bool {
	at, named := below(s.path, "build"), scalar(s.node["image"]) != ""
	var choice BuildChoice
	if policy := im.valueOf(s.node["pull_policy"]); named && policy != "build" {
		if choice = im.choiceOf(s); choice.Instead == "" {
			im.note(at, "%s", choice.Note)
			return false
		}
	}
	if !named {
		s.places["image"] = im.place(at)
	}
	definition, _ := s.node["build"].(map[string]any)
	b, err := im.checkBuild(at, definition)
	if err != nil {
		im.todo(at, "orch can't build the image, as %v. Until then, run `docker compose build`, and push the image "+
			"if there are several nodes", err)
	}
	if err != nil || im.holdsBack(s, at, notBuilt) || im.staysUnbuilt(s, at, b) {
		if !named {
			s.args["image"] = im.imageParam(s, im.project.Name+"-"+s.name)
		}
		return false
	}
	c := im.buildCall(s, definition, b)
	if choice.Instead != "" {
		im.note(at, "%s", choice.Note)
		im.markBuilt(s, choice.Instead)
	}
	if !im.options.Deploy || choice.Instead != "" {
		im.useBuild(s, c)
		return true
	}
	// Nobody can edit this playbook, so a param chooses an image instead.
	instead, pull := im.imageParam(s, ""), s.args["pull"]
	im.useBuild(s, condition{instead, instead, c})
	if pull != nil {
		s.args["pull"] = onlyIf(instead, pull)
	}
	return true
}

// useBuild replaces the image of a service.
func (im *importer) useBuild(s *service, image node) {
	if im.options.Deploy { // the variables in its name stay params, as scripts may set them
		(&printer{vars: im.vars}).flat(scalar(s.node["image"]))
	}
	s.args["image"] = image
	delete(s.args, "pull")
}

// imageParam returns the param for the image of a service.
func (im *importer) imageParam(s *service, otherwise string) text {
	at := below(s.path, "build")
	name := strings.ReplaceAll(s.as, "-", "_") + "_image"
	if name[0] <= '9' { // a param's name can't start with a digit
		name = "_" + name
	}
	v := im.vars.named(name, im.place(at))
	v.value, v.has, v.users = text(otherwise), true, []string{s.name}
	return im.useAt(at, use{v: v})
}

// checkBuild returns the parts of a build that can't be params, or why build() can't do the same, with the way out.
func (im *importer) checkBuild(at []string, definition map[string]any) (*api.BuildSpec, error) {
	for _, key := range im.sorted(at, definition) {
		if row := rows["services.*.build."+key]; row != nil && row.Outcome == Todo && !unset(definition[key]) {
			return nil, fmt.Errorf("it needs %s: %s", key, row.Text)
		}
	}
	b, err := im.buildPaths(definition)
	if err != nil {
		return nil, err
	}
	for _, p := range im.pairs(below(at, "args"), definition["args"]) {
		if im.isSecretArg(p) {
			return nil, fmt.Errorf("its argument %s looks like a secret, which the release would show: move it to "+
				"the build's secrets", p.name)
		}
	}
	for _, x := range listOf(definition["platforms"]) {
		platform, ok := spec.ParsePlatform(im.valueOf(x))
		if !ok {
			return nil, fmt.Errorf("no node can have the platform %q: remove it", im.vars.source(scalar(x)))
		}
		b.Platforms = append(b.Platforms, platform)
	}
	for _, x := range listOf(definition["secrets"]) {
		secret, err := im.buildSecret(x)
		if err != nil {
			return nil, err
		}
		b.Secrets = append(b.Secrets, secret)
	}
	if b.Contexts, err = im.namedContexts(at, definition["additional_contexts"]); err != nil {
		return nil, err
	}
	b.Ssh = im.buildSSH(at, definition["ssh"])
	b.Platforms = slices.Compact(slices.Sorted(slices.Values(b.Platforms)))
	slices.SortFunc(b.Secrets, func(x, y *api.BuildSecret) int { return strings.Compare(x.Id, y.Id) })
	return b, spec.CheckBuild(b)
}

// buildPaths returns a build with its context and its Dockerfile, which has to exist.
func (im *importer) buildPaths(definition map[string]any) (*api.BuildSpec, error) {
	context, known := im.vars.resolve(scalar(definition["context"]))
	dockerfile, alsoKnown := im.vars.resolve(scalar(definition["dockerfile"]))
	switch {
	case !known || !alsoKnown:
		return nil, errors.New("a variable in its paths has no value: set it in .env")
	case isRemoteContext(context):
		return nil, errors.New("its context is a URL: check it out, and name the folder")
	}
	context = im.absolute(im.project.Dir, context)
	file := im.absolute(context, cmp.Or(dockerfile, "Dockerfile"))
	if im.open(file) == nil {
		if dockerfile != "" || im.open(path.Join(context, "dockerfile")) == nil {
			return nil, fmt.Errorf("%s is missing: create it", relative(im.project.Dir, file))
		}
		file = path.Join(context, "dockerfile") // Docker's second choice
	}
	return &api.BuildSpec{Context: im.fromPlaybook(context), Dockerfile: relative(context, file)}, nil
}

func isRemoteContext(s string) bool {
	return strings.Contains(s, "://") || strings.HasPrefix(s, "git@") || strings.HasPrefix(s, "github.com/")
}

func contextText(context string) text {
	if strings.HasPrefix(context, "@") { // not a package
		context = "./" + context
	}
	return text(context)
}

// absolute returns a path of the project that starts in dir.
func (im *importer) absolute(dir, p string) string {
	if rest, ok := strings.CutPrefix(p, "~/"); ok {
		return path.Join(im.project.Home, rest)
	}
	if path.IsAbs(p) {
		return path.Clean(p)
	}
	return path.Join(dir, p)
}

// fromPlaybook returns an absolute path as the playbook writes it.
func (im *importer) fromPlaybook(p string) string {
	return relative(cmp.Or(im.options.Dir, im.project.Dir), p)
}

func relative(dir, p string) string {
	rel, err := filepath.Rel(dir, p)
	if err != nil {
		return p
	}
	return rel
}

// isSecretArg reports whether an argument of a build has a value that must not be in a playbook or a param.
func (im *importer) isSecretArg(p pair) bool {
	value, known := im.vars.values[p.name]
	suspect := secretive(p.name)
	if p.value != nil {
		value, known = im.vars.resolve(*p.value)
		for _, u := range im.vars.used(*p.value) {
			if u.v.secret != nil {
				return true
			}
			suspect = suspect || u.isSecretive()
		}
		known = known && (value != "" || *p.value == "") // the shell may set its variables
	} else if v := im.vars.byName[p.name]; v != nil && v.secret != nil {
		return true
	}
	return suspect && !(known && plainValue(value)) || credentials.MatchString(value)
}

// secretSource returns the name of the project's secret that an element of a build's secrets uses, and its id.
func (im *importer) secretSource(x any) (name, id string) {
	if long, ok := x.(map[string]any); ok {
		x, id = long["source"], im.valueOf(long["target"])
	}
	name = im.valueOf(x)
	return name, cmp.Or(id, name)
}

// buildSecret returns where an element of a build's secrets comes from.
func (im *importer) buildSecret(x any) (*api.BuildSecret, error) {
	name, id := im.secretSource(x)
	definition, _ := im.defined([]string{"secrets", name}).(map[string]any)
	file, env := im.valueOf(definition["file"]), im.valueOf(definition["environment"])
	switch {
	case env != "" && im.project.Values[env] != "":
		return nil, fmt.Errorf("its secret %s is in .env, which builds don't read: move %s to your shell", name, env)
	case env != "":
		return &api.BuildSecret{Id: id, Env: env}, nil
	case file == "":
		return nil, fmt.Errorf("its secret %s has no value on this machine: give it a file or an environment", name)
	}
	full := im.absolute(im.project.Dir, file)
	if im.open(full) == nil {
		return nil, fmt.Errorf("%s is missing: create it", file)
	}
	if !path.IsAbs(file) && !strings.HasPrefix(file, "~/") {
		full = im.fromPlaybook(full)
	}
	return &api.BuildSecret{Id: id, File: full}, nil
}

// buildCall returns the call of build() for a definition that checkBuild has accepted as b.
func (im *importer) buildCall(s *service, definition map[string]any, b *api.BuildSpec) *call {
	at, c := below(s.path, "build"), fn("build", contextText(b.Context))
	if b.Dockerfile != "Dockerfile" {
		c.with("dockerfile", text(b.Dockerfile))
	}
	for key, v := range im.each(at, definition) {
		switch here := below(at, key); key {
		case "context", "dockerfile":
		case "target":
			c.with(key, im.optional(here, scalar(v)))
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
			c.with(key, unlessEmpty(texts(im.buildCaches(here, v))))
		case "platforms":
			c.with(key, texts(b.Platforms))
		default:
			im.forgotten(here, v)
		}
	}
	return c
}

func (im *importer) buildArgs(s *service, at []string, v any) (all dict) {
	for _, p := range im.pairs(at, v) {
		var value node
		if p.value != nil {
			value = im.optional(p.path, *p.value)
		} else {
			value = im.fromShell(s, p)
		}
		all = slices.DeleteFunc(all, func(x part) bool { return x.key == text(p.name) })
		all = append(all, part{key: text(p.name), value: value, at: im.place(p.path)})
	}
	return all
}

func (im *importer) buildSecrets(at []string, v any, secrets []*api.BuildSecret) (all dict) {
	for i, x := range listOf(v) {
		for range im.each(below(at, string(number(i))), x) { // for its notes
		}
		name, _ := im.secretSource(x)
		im.objects["used secret "+name] = &object{}
	}
	for _, s := range secrets {
		c := fn("secret", text(ServiceName(s.Id)))
		if s.Env != "" {
			c.with("from_env", text(s.Env))
		} else {
			c.with("from_file", text(s.File))
		}
		all = append(all, part{key: text(s.Id), value: c})
	}
	return all
}

// optional makes the variables in t that have no value empty, as Compose does, if only builds use them: a deployment
// that sets the image doesn't need them.
func (im *importer) optional(at []string, t text) text {
	for _, u := range im.vars.used(t) {
		if !u.v.has && !u.v.task && !strings.HasSuffix(u.from.Op, "?") && !im.isUsedOutsideBuilds(u.v, nil, im.model) {
			u.v.has = true
			im.note(at, "%s has no value in .env: the build gets an empty one, unless you set it", u.v.name)
		}
	}
	return t
}

// isUsedOutsideBuilds reports whether the part of the project at a path uses a variable other than in a build.
func (im *importer) isUsedOutsideBuilds(v *variable, at []string, x any) bool {
	if len(at) == 3 && at[0] == "services" && at[2] == "build" {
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
