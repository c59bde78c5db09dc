package builtins

import (
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

// authServiceKind reads the service of a forward_auth. A name allows for a service that is declared further down.
var authServiceKind = Kind{Name: "service or name", Stub: "service_ | external_ | str", read: readAuthService}

func readAuthService(v starlark.Value) (any, error) {
	const want = `a service, its name or external("STACK/SERVICE")`
	switch v := v.(type) {
	case *Service:
		if v.isJob() {
			return nil, wrongHint(want, v, "the tasks of a job end")
		}
		return v, nil
	case *Value:
		if v.kind == externalService {
			return v, nil
		}
	case starlark.String:
		switch name := string(v); {
		case strings.Contains(name, "://"):
			return nil, wrongHint(want, v, "for a server outside the cluster, write url = "+v.String())
		case spec.IsInOtherStack(name):
			return serviceIDKind.read(v)
		case isServiceName(name):
			return name, nil
		}
	}
	return nil, wrong(want, v)
}

var forwardAuthFunc = &Func{
	Name: "forward_auth",
	Doc: "Has an authentication service, such as Authelia or oauth2-proxy, check each request to a route.\n" +
		"The service receives a GET request with the client's headers and X-Forwarded-Method, -Proto, -Host, -Uri " +
		"and -For. A 2xx status admits the request. Any other response goes to the client. While the service " +
		"doesn't respond, no request is admitted.",
	Returns: "forward_auth",
	Params: []Param{
		{Name: "service", Kind: authServiceKind, Position: true, Default: "None",
			Doc: `The authentication service: a service of the stack, its name, or external("STACK/SERVICE").`},
		{Name: "path", Kind: textKind, Position: true, Default: `"/"`,
			Doc: `Path to request from the service, with an optional query, such as "/api/authz/forward-auth".`},
		{Name: "port", Kind: portNumberKind, Default: "None",
			Doc: "Port of the service. None means its only port, and requires the value that service() returns."},
		{Name: "url", Kind: textKind, Default: "None",
			Doc: "URL of a server outside the cluster or of a route, instead of `service`, `path` and `port`."},
		{Name: "copy_headers", Kind: list(textKind), Default: "[]",
			Doc: `Headers to copy from a 2xx response to the request that tasks receive, such as "Remote-User". ` +
				"Values that the client sends in these headers never reach the tasks."},
		{Name: "timeout", Kind: durationKind, Default: `"10s"`, Doc: "How long the service may take to respond."},
	},
	Elsewhere: map[string]string{
		"address":               "give the service by position, or a server outside the cluster as url",
		"uri":                   "it is called path here",
		"auth_response_headers": "it is called copy_headers here",
	},
	Example: `forward_auth(external("sso/authelia"), "/api/authz/forward-auth", port = 9091,
    copy_headers = ["Remote-User", "Remote-Groups"])`,
	build: func(c *call) (starlark.Value, error) {
		a := &api.ForwardAuth{Url: c.str("url"), CopyHeaders: c.strings("copy_headers"), Timeout: c.duration("timeout")}
		if c.has("url") {
			for _, name := range []string{"service", "path", "port"} {
				if c.has(name) {
					c.errorf(name, "%s can't be combined with url, which is the whole address", name)
				}
			}
		} else {
			c.setAuthService(a)
		}
		c.optionProblem(spec.ForwardAuthProblem(a))
		return c.newValue("forward_auth", "", a, nil), nil
	},
}

// setAuthService sets the service that a forward_auth sends its requests to.
func (c *call) setAuthService(a *api.ForwardAuth) {
	a.Path, a.Port = c.str("path"), uint32(c.int("port"))
	switch to := get[any](c, "service").(type) {
	case string:
		a.Service = to
	case *Value:
		a.Service = to.name
	case *Service:
		a.Service = to.spec.Name
		if ports := spec.StreamPorts(to.spec); a.Port == 0 && len(ports) == 1 {
			a.Port = ports[0]
		}
	}
}

// optionProblem reports what is wrong with an option of a route, unless an argument has been refused already.
func (c *call) optionProblem(param, problem string) {
	if problem != "" && !c.bad {
		c.errorf(param, "%s", problem)
	}
}
