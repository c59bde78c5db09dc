package builtins

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"

	"orch/engine/api"
)

// Value is the value that all constructors but service and job return. It is
// immutable, and knows where it was created.
type Value struct {
	arguments // of the call that created it

	kind, name string
	at         syntax.Position
	spec       any                 // its protobuf message, or a wrapper such as *content, *built or *routeValue
	attrs      starlark.StringDict // attributes that differ from the arguments
	bad        bool                // its call had errors

	// These lead to the values that a stack collects together with this one. Each may be nil.
	volume *Value // of a mount
	backup *Value // of a volume
	files  *Value // of a volume: the config that it starts with
}

var _ starlark.HasAttrs = (*Value)(nil)

// String returns the kind and the name. For a secret, it is the placeholder for its value, so that
// "%s" % password works.
func (v *Value) String() string {
	if v.kind == "secret" {
		return api.SecretPlaceholder(v.name, false)
	}
	return fmt.Sprintf("<%s %s>", v.kind, v.name)
}

func (v *Value) Type() string          { return v.kind }
func (v *Value) Freeze()               {}
func (v *Value) Truth() starlark.Bool  { return true }
func (v *Value) Hash() (uint32, error) { return hashText(v.kind + v.name), nil }

// AttrNames implements starlark.HasAttrs.
func (v *Value) AttrNames() []string {
	names := slices.Collect(maps.Keys(v.attrs))
	for i := range v.fn.Params {
		if p := &v.fn.Params[i]; p.isReadable() && v.attrs[p.Name] == nil {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Attr implements starlark.HasAttrs.
func (v *Value) Attr(name string) (starlark.Value, error) {
	if x := v.attrs[name]; x != nil {
		return x, nil
	}
	if x := v.attribute(name); x != nil {
		return x, nil
	}
	return nil, noAttribute(v.kind, name, v.fn, v.AttrNames())
}

func hashText(s string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(s))
	return h.Sum32()
}

// newValue returns the value of a call. Networks, volumes, secrets and configs are
// noted, for a warning if no stack reaches them.
func (c *call) newValue(kind, name string, spec any, attrs starlark.StringDict) *Value {
	v := &Value{arguments: c.arguments(), kind: kind, name: name, at: c.at, spec: spec, attrs: attrs, bad: c.bad}
	switch kind {
	case "network", "volume", "secret", "config":
		c.run.made = append(c.run.made, named{v, kind, name})
	}
	return v
}

// constructors has an example for each kind of value, for the hints of errors.
var constructors = map[string]string{
	"autoscale":  `autoscale(max = 10, requests = 70)`,
	"backup":     `backup("TARGET", every = "1h")`,
	"history":    `history(of = VOLUME, spans = ["COMMAND"], replay = ["COMMAND"])`,
	"dump":       `dump(["COMMAND"], restore = ["COMMAND"])`,
	"build":      `build(".")`,
	"cert":       "cert(SECRET, SECRET)",
	"config":     `config("NAME", file = "FILE")`,
	"dependency": "ready(SERVICE)",
	"external":   `external("STACK/SERVICE")`,
	"health":     `health.http("/", port = 80)`,
	"job":        `job("NAME", image = "IMAGE")`,
	"mount":      `mount("VOLUME", "/PATH")`,
	"network":    `network("NAME")`,
	"port":       `port(80)`,
	"probe":      `probe.http("http://HOST/PATH")`,
	"refresh":    `refresh("Tue-Thu 03:00-05:00")`,
	"resources":  `resources(memory = "256Mi")`,
	"restart":    `restart("on-failure")`,
	"role":       `role(health.http("/primary", port = 8008), single = True)`,
	"rollout":    "rollout(parallelism = 2)",
	"route":      `route("shop.example.com")`,
	"secret":     `secret("NAME", generate = 32)`,
	"service":    `service("NAME", image = "IMAGE")`,
	"sidecar":    `sidecar("NAME", image = "IMAGE")`,
	"stack":      `stack("NAME")`,
	"volume":     `volume("NAME")`,

	"compress":     `compress(encodings = ["gzip"])`,
	"sticky":       `sticky(cookie = "NAME")`,
	"task_tls":     `task_tls(server_name = "NAME")`,
	"cors":         `cors(["https://app.example.com"])`,
	"forward_auth": `forward_auth(SERVICE, "/PATH")`,
	"rate_limit":   `rate_limit(100, per = "1m")`,
}

// kindOf returns the kind of values that the constructor of that name returns.
func kindOf(kind string) Kind {
	want := "a " + kind
	switch kind {
	case "health":
		want = "a health check"
	case "restart":
		want = "a restart policy"
	case "resources":
		want = "resources()"
	}
	return Kind{Name: kind, Stub: kind + "_", read: func(v starlark.Value) (any, error) {
		if x, ok := v.(*Value); ok && x.kind == kind {
			return x, nil
		}
		return nil, wrongHint(want, v, "write it as in "+cmp.Or(constructors[kind], kind+"(...)"))
	}}
}
