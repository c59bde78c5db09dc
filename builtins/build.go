package builtins

import (
	"fmt"
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

var buildFunc = &Func{
	Name: "build",
	Doc: "An image that `orch deploy` builds on your machine and sends to the cluster, with no registry.\n" +
		"Use it as the image of a service, a job or a sidecar. Give one of context, image and command. If the stack " +
		"already has an image of the same context and arguments, nothing is built and no task is replaced.\n" +
		"You can read its arguments as attributes, and .with_(...) returns a copy with different arguments. A " +
		"package can only build from its own folder, and without secrets, ssh or caches.",
	Returns: "build",
	Params: []Param{
		{Name: "context", Kind: checked(withoutPlaceholders(textKind), checkContext), Default: "None", Position: true,
			Doc: `Folder for ` + "`docker build`" + `, relative to the playbook file, or "//path" relative to the ` +
				"root. It may be a parent folder. It isn't part of the bundle, and its .dockerignore applies."},
		{Name: "dockerfile", Kind: checked(withoutPlaceholders(textKind), checkDockerfile), Default: "None",
			Doc: `Path of the Dockerfile, relative to the context; None means "Dockerfile".`},
		{Name: "target", Kind: withoutPlaceholders(textKind), Default: "None",
			Doc: "Stage of the Dockerfile to build; None means the last one."},
		{Name: "args", Kind: dict(withoutPlaceholders(envValueKind)).stub(dict(scalarKind)), Default: "{}",
			Doc: "Values for the Dockerfile's ARG instructions. They are stored in the release and the image, so " +
				"they can't contain secrets."},
		{Name: "secrets", Kind: buildSecretsKind, Default: "{}",
			Doc: "Secrets for `RUN --mount=type=secret,id=ID`, by ID: each is a secret() with from_env or " +
				"from_file. In a list, their names are the IDs. They stay on the machine that builds, and a new " +
				"value causes no new build."},
		{Name: "platforms", Kind: list(platformKind), Default: "[]",
			Doc: `Platforms to build for, such as "arm64" or "linux/amd64". The default is the platforms of the ` +
				"nodes that may run the tasks."},
		{Name: "image", Kind: checked(withoutPlaceholders(textKind), checkImage), Default: "None",
			Doc: "Instead of building, send the image of this name from your own Docker."},
		{Name: "command", Kind: withoutPlaceholders(argvKind), Default: "None",
			Doc: "Instead of `docker build`, run this program in the playbook's folder, once for each platform, " +
				"with ORCH_PLATFORM set as in linux/amd64. It writes an image archive, like that of `docker save`, " +
				"to the file $ORCH_IMAGE_ARCHIVE or else to standard output."},
		{Name: "contexts", Kind: dict(checked(withoutPlaceholders(textKind), checkNamedContext)), Default: "{}",
			Doc: "Further contexts for `COPY --from=NAME` and `FROM NAME`, by name: each is a folder, written like " +
				`context, or "docker-image://IMAGE". A change to their files causes a new build.`},
		{Name: "ssh", Kind: list(withoutPlaceholders(textKind)), Default: "[]",
			Doc: "SSH access for `RUN --mount=type=ssh`: " + `"default" for your SSH agent, or "ID=PATH" for a key ` +
				"or an agent's socket. A path is relative to the root playbook, or starts with / or ~/."},
		{Name: "cache_from", Kind: list(withoutPlaceholders(textKind)), Default: "[]",
			Doc: "Caches to read, as in `docker build --cache-from`: an image's name, or a value such as " +
				`"type=local,src=PATH", relative to the root playbook. Changing them replaces no task.`},
		{Name: "cache_to", Kind: list(withoutPlaceholders(textKind)), Default: "[]",
			Doc: "Caches to write, as in `docker build --cache-to`, such as " +
				`"type=registry,ref=NAME,mode=max". If your builder can't, orch says so and builds without them.`},
	},
	Elsewhere: map[string]string{
		"file":                "use dockerfile",
		"build_arg":           "use args = {...}",
		"build_args":          "use args = {...}",
		"tag":                 "the cluster stores images by their content, without tags",
		"tags":                "the cluster stores images by their content, without tags",
		"build_context":       "use contexts = {...}",
		"additional_contexts": "use contexts = {...}",
		"no_cache":            "`orch deploy --rebuild` builds again",
	},
	Example: `app = build(".", args = {"NODE_ENV": "production"}, secrets = {"npm": secret("npm", from_env = "NPM")})
web = service("web", image = app)
worker = service("worker", image = app.with_(target = "worker"))
local = service("local", image = build(image = "app:dev"))
nix = service("nix", image = build(command = ["sh", "-c", "cat $(nix-build image.nix)"]))`,
	build: func(c *call) (starlark.Value, error) { return c.image(c.at.Filename(), c.at.Filename()), nil },
}

// built is the spec of a build's value.
type built struct {
	spec      *api.BuildSpec
	from      string // the file that its context is relative to
	namedFrom string // likewise, for its named contexts
}

// image returns the build of a call whose context was written in the file from, and its named ones in namedFrom.
func (c *call) image(from, namedFrom string) *Value {
	b := &api.BuildSpec{
		Target: c.str("target"), Args: c.dict("args"), Secrets: c.buildSecrets(),
		Platforms: slices.Compact(slices.Sorted(slices.Values(c.strings("platforms")))),
		Image:     c.str("image"), Command: c.strings("command"),
	}
	if !c.bad {
		c.locate(b, from)
		c.locateNamed(b, from, namedFrom)
		c.locateSSHAndCaches(b, from)
	}
	if err := spec.CheckBuild(b); err != nil && !c.bad {
		c.errorf("", "%v", err)
	}
	if c.bad { // so that services don't report it again
		b = &api.BuildSpec{Context: "."}
	}
	v := c.newValue("build", strings.TrimPrefix(spec.BuildName(b), "build:"), &built{b, from, namedFrom}, nil)
	v.attrs = starlark.StringDict{"with_": starlark.NewBuiltin("with_", v.buildWith)}
	return v
}

// buildWith returns a copy of a build with other arguments; None restores a default.
func (v *Value) buildWith(
	t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
) (starlark.Value, error) {
	c := v.beginWith(t, args, kwargs)
	original := v.spec.(*built)
	// A path is relative to the file in which it was written, which is this one only if with_ replaces it.
	fileOf := func(param starlark.String, before string) string {
		if slices.ContainsFunc(kwargs, func(kw starlark.Tuple) bool { return kw[0] == param }) {
			return c.at.Filename()
		}
		return before
	}
	return c.finish(c.image(fileOf("context", original.from), fileOf("contexts", original.namedFrom)), nil)
}

// imageKind reads the name of an image, or a build.
var imageKind = Kind{Name: "string or build", Stub: "str | build_", read: func(v starlark.Value) (any, error) {
	if b, ok := v.(*Value); ok && b.kind == "build" {
		return b, nil
	}
	return imageNameKind.read(v)
}}

// taskImage returns the parameter image as a task has it.
func (c *call) taskImage() (name string, build *api.BuildSpec) {
	if v := get[*Value](c, "image"); v != nil {
		b := v.spec.(*built).spec
		return spec.BuildName(b), b
	}
	return c.str("image"), nil
}

// dropUnusedPull drops the pull policy where it has no meaning, so that it doesn't become part of a version.
func (c *call) dropUnusedPull(t *api.TaskSpec) {
	pulls := t.Build == nil
	for _, side := range t.Sidecars {
		if side.Task.Build != nil {
			side.Task.Pull = api.PullMissing
		} else {
			pulls = true
		}
	}
	if !pulls {
		t.Pull = api.PullMissing
	}
}

// withoutPlaceholders returns kind without placeholders, which are filled in long after a build.
func withoutPlaceholders(kind Kind) Kind {
	read := kind.read
	kind.read = func(v starlark.Value) (any, error) {
		x, err := read(v)
		switch {
		case err != nil:
			return nil, err
		case anyText(x, api.HasSecret):
			return nil, hinted{" can't contain a secret, as anyone with the image could read it",
				`write secrets = {"ID": secret("NAME", from_env = "VARIABLE")}, and in the Dockerfile ` +
					"RUN --mount=type=secret,id=ID"}
		case anyText(x, func(text string) bool { return len(api.Urls(text)) > 0 || api.PerTask(text) }):
			return nil, hinted{" can't contain an address or an attribute of task, which only a running task has",
				"pass it to the service through env"}
		}
		return x, nil
	}
	return kind
}

// stub returns k with the Python type of another kind.
func (k Kind) stub(of Kind) Kind {
	k.Stub = of.Stub
	return k
}

var platformKind = Kind{Name: "string", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, _ := v.(starlark.String)
	if platform, ok := spec.ParsePlatform(string(s)); ok {
		return platform, nil
	}
	return nil, wrong(`a platform of Linux such as "amd64" or "linux/arm64"`, v)
}}

// buildSecretsKind reads a dict or a list of secrets, as a map by their ids.
var buildSecretsKind = Kind{
	Name: "dict of secret", Stub: "dict[str, secret_ | None] | list[secret_ | None]",
	read: func(v starlark.Value) (any, error) {
		all := map[string]*Value{}
		d, ok := v.(*starlark.Dict)
		if !ok {
			x, err := list(kindOf("secret")).read(v)
			for _, s := range listAs[*Value](x) {
				if all[s.name] != nil {
					return nil, fmt.Errorf(" has %q twice", s.name)
				}
				all[s.name] = s
			}
			return all, err
		}
		for k, e := range d.Entries() {
			id, ok := k.(starlark.String)
			s, _ := e.(*Value)
			switch {
			case !ok:
				return nil, wrong("a dict with strings as keys", k)
			case e == starlark.None:
				continue // as in all dicts, None omits the entry
			case s == nil || s.kind != "secret": // not shown, as it may be the secret's value
				return nil, hinted{fmt.Sprintf("[%s] must be a secret", id),
					`write it as in secret("NAME", from_env = "VARIABLE")`}
			default:
				all[string(id)] = s
			}
		}
		return all, nil
	},
	written: writeValues,
}

// buildSecrets returns where the secrets of a build come from. They don't become part of the stack.
func (c *call) buildSecrets() []*api.BuildSecret {
	var all []*api.BuildSecret
	given := get[map[string]*Value](c, "secrets")
	for _, id := range sortedKeys(given) {
		c.run.reach(given[id])
		source := given[id].secret().Source
		if source.GetEnv() == "" && source.GetFile() == "" {
			c.errorf("secrets", "secret %q needs from_env or from_file: a build runs on your machine, and can't "+
				"read the cluster's secrets", given[id].name)
		}
		file := c.secretFile(given[id].at.Filename(), source.GetFile())
		all = append(all, &api.BuildSecret{Id: id, Env: source.GetEnv(), File: file})
	}
	return all
}
