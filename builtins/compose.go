package builtins

import (
	"slices"

	"go.starlark.net/starlark"
)

var composeFunc = &Func{
	Name: "compose",
	Doc: "Reads a Compose file and returns its services, so that you can extend and deploy them.\n" +
		"Attributes: each service by name, such as .web, with _ in place of special characters, and the lists " +
		".services and .jobs. The file's variables become parameters of the playbook.\n" +
		"`orch import compose` prints the equivalent playbook.",
	Returns: "struct of services",
	Params: []Param{
		{Name: "path", Kind: textKind, Position: true,
			Doc: "Path of the Compose file, relative to the playbook file. It may be in a parent folder."},
	},
	Example: `shop = compose("docker-compose.yml")
web = shop.web.with_(replicas = 3, routes = [route("shop.example.com")])
stack("shop", services = [web, shop.db])`,
	build: func(c *call) (starlark.Value, error) {
		path := c.str("path")
		if c.bad {
			return nil, ErrReported
		}
		if c.run.Compose == nil {
			c.errorf("path", "no Compose files are available here")
			return nil, ErrReported
		}
		globals, err := c.run.Compose(c.thread, c.at.Filename(), path)
		if err != nil {
			return nil, err
		}
		members := starlark.StringDict{}
		for name, v := range globals {
			switch v := v.(type) {
			case *Service:
				members[name] = v
				// The generated playbook calls a service named build build_service, to avoid hiding the builtin.
				if name == "build_service" && v.spec.Name == "build" {
					members["build"] = v
				}
			case *starlark.List: // with None for those whose profile is off
				if name == "services" || name == "jobs" {
					members[name] = withoutNone(v)
				}
			}
		}
		return NewModule(path, members), nil
	},
}

func withoutNone(l *starlark.List) *starlark.List {
	isNone := func(v starlark.Value) bool { return v == starlark.None }
	return starlark.NewList(slices.DeleteFunc(slices.Collect(l.Elements()), isNone))
}
