package builtins

import (
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
)

// What other stacks declare is referred to by STACK/NAME.

// serviceIDKind reads STACK/SERVICE.
var serviceIDKind = Kind{Name: "string", Stub: "str", read: func(v starlark.Value) (any, error) {
	s, err := textKind.read(v)
	if err != nil {
		return nil, err
	}
	stack, name, ok := strings.Cut(s.(string), "/")
	if !ok || !isServiceName(stack) || !isServiceName(name) {
		return nil, wrongHint(`STACK/SERVICE, such as "infra/postgres"`, v, "`orch service ls` lists them")
	}
	return s, nil
}}

// externalService is the kind of value that external() returns.
const externalService = "external"

var externalFunc = &Func{
	Name: "external",
	Doc: "Refers to a service or job in another stack, so that you can wait for it and connect to it. Both services " +
		"must be on a network that one of the stacks shares with network(shared = True).\n" +
		`Attributes: .stack, .name, .host and .url(port, scheme = "http"), which work as they do for service().`,
	Returns: externalService,
	Params: []Param{
		{Name: "id", Kind: serviceIDKind, Position: true,
			Doc: `The service as STACK/SERVICE, such as "infra/postgres".`},
	},
	Example: `postgres = external("infra/postgres")
web = service(
    "web",
    image = "web:1",
    networks = [network("infra/backbone", external = True)],
    env = {"DB": postgres.url(5432, scheme = "postgres")},
    depends_on = [ready(postgres)],
)`,
	build: func(c *call) (starlark.Value, error) {
		id := c.str("id")
		stack, name, _ := strings.Cut(id, "/")
		return c.newValue(externalService, id, nil, starlark.StringDict{
			"stack": starlark.String(stack), "name": starlark.String(name),
			"host": starlark.String(api.Url{Scheme: "host", Service: id}.Placeholder()),
			"url": urlFunc.builtinFor(func(c *call) (starlark.Value, error) {
				return starlark.String(api.Url{Scheme: c.scheme(), Service: id, Port: c.int("port")}.Placeholder()), nil
			}),
		}), nil
	},
}

// externalMethods are the attributes of external() beside its argument.
var externalMethods = []*Func{
	{Name: "stack", Returns: "str", attribute: true, Doc: "The name of its stack."},
	{Name: "name", Returns: "str", attribute: true, Doc: "Its name within the stack."},
	hostAttribute, urlFunc,
}

// joinedNetwork returns the network of another stack that a call of network() names.
func (c *call) joinedNetwork() *api.NetworkSpec {
	n := &api.NetworkSpec{Name: c.str("name"), External: true, Origin: c.origin()}
	if !c.bool("external") {
		c.errorf("name", "%q belongs to another stack: add external = True to join it", n.Name)
	}
	for _, p := range []string{"shared", "encrypted", "internal", "subnet", "labels", "compose_name"} {
		if c.has(p) {
			c.errorf(p, "%s is up to the stack that declares %q", p, n.Name)
		}
	}
	return n
}
