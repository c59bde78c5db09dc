package compose

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// supportedBuild returns the build of a service. If build() can't express it, it notes why and returns nil.
func (im *importer) supportedBuild(s *service) *api.BuildSpec {
	at := below(s.path, "build")
	b, err := im.checkBuild(at, mapOf(s.keys["build"]))
	if err != nil {
		im.todo(at, "orch can't build the image, as %v. Until then, run `docker compose build`, and push the image "+
			"if there are several nodes", err)
		unsupported := UnsupportedBuild{Service: s.nameInStack, Place: im.place(at), Reason: err.Error()}
		if scalar(s.keys["image"]) == "" {
			unsupported.MadeUpTag = im.madeUpTag(s)
		}
		im.unsupported = append(im.unsupported, unsupported)
		return nil
	}
	return b
}

// checkBuild returns the parts of a build that can't be params, or why build() can't do the same, with the way out.
func (im *importer) checkBuild(at []string, definition map[string]any) (*api.BuildSpec, error) {
	for _, key := range im.keysInOrder(at, definition) {
		if row := rows["services.*.build."+key]; row != nil && row.Outcome == Todo && !isUnset(definition[key]) {
			return nil, fmt.Errorf("it has the key %s: %s", key, row.Text)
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
	if dockerfile == "" && im.open(file) == nil {
		if lowercase := path.Join(context, "dockerfile"); im.open(lowercase) != nil {
			file = lowercase // Docker's second choice
		}
	}
	if im.open(file) == nil {
		return nil, fmt.Errorf("%s is missing: create it", relative(im.project.Dir, file))
	}
	return &api.BuildSpec{Context: im.fromPlaybook(context), Dockerfile: relative(context, file)}, nil
}

func isRemoteContext(s string) bool {
	return strings.Contains(s, "://") || strings.HasPrefix(s, "git@") || strings.HasPrefix(s, "github.com/")
}

// isSecretArg reports whether an argument of a build has a value that must not be in a playbook or a param.
func (im *importer) isSecretArg(p pair) bool {
	if p.value == nil { // it has the value of the project's variable
		if v := im.vars.byName[p.name]; v != nil && v.secret != nil {
			return true
		}
		value, isSet := im.vars.values[p.name]
		isHarmless := isSet && isPlainValue(value)
		return credentials.MatchString(value) || (isSecretName(p.name) && !isHarmless)
	}
	hasSecretName := isSecretName(p.name)
	for _, u := range im.vars.used(*p.value) {
		if u.v.secret != nil {
			return true
		}
		hasSecretName = hasSecretName || u.isSecretive()
	}
	value, known := im.vars.resolve(*p.value)
	mayBeSetLater := value == "" && *p.value != "" // the shell may set its variables
	isHarmless := known && !mayBeSetLater && isPlainValue(value)
	return credentials.MatchString(value) || (hasSecretName && !isHarmless)
}

// secretSource returns the name of the project's secret that an element of a build's secrets uses, and its id.
func (im *importer) secretSource(x any) (name, id string) {
	if long, ok := x.(map[string]any); ok {
		x = long["source"]
		id = im.valueOf(long["target"])
	}
	name = im.valueOf(x)
	return name, cmp.Or(id, name)
}

// buildSecret returns where an element of a build's secrets comes from.
func (im *importer) buildSecret(x any) (*api.BuildSecret, error) {
	name, id := im.secretSource(x)
	definition, _ := im.defined([]string{"secrets", name}).(map[string]any)
	file := im.valueOf(definition["file"])
	env := im.valueOf(definition["environment"])
	switch {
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
