package builtins

import (
	"fmt"
	"slices"
	"sync/atomic"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// Service is the value that service() and job() return. It is immutable.
type Service struct {
	arguments // of the call that created it; with_ starts from them

	spec *api.ServiceSpec
	bad  bool // its call had errors

	reached atomic.Bool // the stack or with_ used it; strategies may call with_ on many threads
}

var _ starlark.HasAttrs = (*Service)(nil)

// objects returns the networks, volumes, secrets and configs that s uses.
func (s *Service) objects() []*Value {
	all := slices.Concat(s.values("networks"), s.values("secrets"), s.values("configs"))
	for _, m := range s.values("mounts") {
		if m.volume != nil {
			all = append(all, m.volume)
		}
	}
	for _, r := range s.values("routes") {
		all = append(all, r.spec.(*routeValue).secrets...)
		all = append(all, r.spec.(*routeValue).configs...)
	}
	return all
}

func (s *Service) isJob() bool           { return s.spec.Mode == api.ModeJob }
func (s *Service) String() string        { return fmt.Sprintf("<%s %s>", s.Type(), s.spec.Name) }
func (s *Service) Type() string          { return s.fn.Name }
func (s *Service) Freeze()               {}
func (s *Service) Truth() starlark.Bool  { return true }
func (s *Service) Hash() (uint32, error) { return hashText(s.spec.Name), nil }

// AttrNames implements starlark.HasAttrs.
func (s *Service) AttrNames() []string { return Attributes(s.Type()) }

// Attr implements starlark.HasAttrs.
func (s *Service) Attr(name string) (starlark.Value, error) {
	switch name {
	case "host":
		return starlark.String(api.Url{Scheme: "host", Service: s.spec.Name}.Placeholder()), nil
	case "replicas":
		if !s.isJob() && s.spec.Autoscale == nil {
			return starlark.MakeInt(int(s.spec.Replicas)), nil
		}
	case "url":
		return urlFunc.builtinFor(func(c *call) (starlark.Value, error) { return s.url(c), nil }), nil
	case "with_":
		return starlark.NewBuiltin("with_", s.with), nil
	}
	if v := s.attribute(name); v != nil {
		return v, nil
	}
	return nil, noAttribute(s.Type(), name, s.fn, s.AttrNames())
}

// hostAttribute documents .host.
var hostAttribute = &Func{
	Name: "host", Returns: "str", attribute: true,
	Doc: "The service's address, resolved for the task that reads it. Use it in env values and configs.",
}

// withDoc documents .with_() of services and jobs; withFunc adds their parameters.
var withDoc = &Func{
	Name: "with_",
	Doc: "A method of services, jobs and builds that returns a copy with different arguments.\n" +
		"Each argument replaces the original value as a whole, and None restores the default. To add to a dict or a " +
		"list, start from the original value: | and + return new ones.",
	Returns: "service",
	Rest:    "the arguments to replace",
	Example: `debug = web.with_(
    name = "web-debug",
    env = web.env | {"LOG_LEVEL": "debug", "CACHE": None},  # None leaves a variable out
    ports = web.ports + [port(6060)],
)`,
}

var urlFunc = (&Func{
	Name: "url",
	Doc: "A method of service() and external() that returns the service's URL, for env values and configs.\n" +
		"The address is filled in on the node of the task that reads it, so that it is correct for that task.",
	Returns: "str",
	Params: []Param{
		{Name: "port", Kind: portNumberKind, Position: true, Doc: "Port of the service."},
		{Name: "scheme", Kind: textKind, Default: `"http"`, Doc: `URL scheme: the part before "://".`},
	},
	Example: `env = {"INFLUXDB_URL": influxdb.url(8086)}`,
}).init()

var urlScheme = lazyregexp.New(`^[a-z][a-z0-9+.-]*$`)

// scheme returns the scheme that a call of url() names.
func (c *call) scheme() string {
	scheme := c.str("scheme")
	// In a placeholder, the scheme "host" marks .host, so such a URL would be filled in as a bare address.
	if !urlScheme.MatchString(scheme) || scheme == "host" {
		c.errorf("scheme", "scheme must be a word such as \"http\", not %q", scheme)
	}
	return scheme
}

func (s *Service) url(c *call) starlark.Value {
	scheme := c.scheme()
	if s.isJob() {
		c.errorf("", "a job has no address, and %q is a job", s.spec.Name)
	}
	if s.spec.Task.Runtime == api.RuntimeProcess && c.has("port") && !s.listensOn(c.int("port")) {
		c.errorf("port", "service %q has no port %d among its ports", s.spec.Name, c.int("port"))
	}
	return starlark.String(api.Url{Scheme: scheme, Service: s.spec.Name, Port: c.int("port")}.Placeholder())
}

// listensOn reports whether the service declares a port. A service with errors passes, because its ports may be the
// argument that was refused.
func (s *Service) listensOn(port int) bool {
	return s.bad || slices.ContainsFunc(s.spec.Ports, func(p *api.PortSpec) bool { return int(p.Target) == port })
}

// with returns a copy with other arguments; None restores a default.
func (s *Service) with(
	t *starlark.Thread, _ *starlark.Builtin, args starlark.Tuple, kwargs []starlark.Tuple,
) (starlark.Value, error) {
	c := s.beginWith(t, args, kwargs)
	c.run.reach(s) // it was used, even if no stack has it
	return c.finish(c.service(), nil)
}
