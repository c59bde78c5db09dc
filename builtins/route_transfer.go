package builtins

import (
	"slices"
	"strings"

	"go.starlark.net/starlark"

	"orch/engine/api"
	"orch/engine/spec"
)

// This file has the options of a route that say how requests get to tasks, and responses to clients.

const defaultMinCompressed = 1 << 10 // bytes

var defaultEncodings = []string{"zstd", "gzip"}

var compressFunc = &Func{
	Name: "compress",
	Doc: "How a route compresses responses.\n" +
		"Event streams, gRPC, WebSockets and responses that are already encoded are never compressed.",
	Returns: "compress",
	Params: []Param{
		{Name: "encodings", Kind: list(choice(defaultEncodings...)), Default: `["zstd", "gzip"]`,
			Doc: "Encodings to offer. The first one is used if a client accepts several equally."},
		{Name: "types", Kind: list(validText(spec.CompressedTypeProblem)), Default: "[]",
			Doc: `Content types to compress, such as "application/json" or "text/*". An empty list means text, ` +
				"JSON, JavaScript, XML, SVG, WebAssembly and uncompressed fonts."},
		{Name: "min_size", Kind: sizeKind, Default: `"1Ki"`,
			Doc: "Don't compress responses whose Content-Length is smaller."},
	},
	Elsewhere: map[string]string{
		"min_length":    "it is called min_size here",
		"content_types": "it is called types here",
	},
	Example: `compress(encodings = ["gzip"], types = ["text/*", "application/json"])`,
	build: func(c *call) (starlark.Value, error) {
		o := &api.Compression{Encodings: c.strings("encodings"), MinSize: get[int64](c, "min_size")}
		for _, t := range c.strings("types") {
			o.Types = append(o.Types, strings.ToLower(t))
		}
		if len(o.Encodings) == 0 {
			c.errorf("encodings", `encodings is empty: list "zstd", "gzip" or both`)
		}
		return c.newValue("compress", "", o, nil), nil
	},
}

var stickyFunc = &Func{
	Name: "sticky",
	Doc: "The cookie that keeps a route's clients on one task (session affinity).\n" +
		"It is HttpOnly, and Secure over HTTPS.",
	Returns: "sticky",
	Params: []Param{
		{Name: "cookie", Kind: validText(spec.CookieNameProblem), Default: "None",
			Doc: "Name of the cookie; None means a name that is unique to the service."},
		{Name: "max_age", Kind: durationKind, Default: "None",
			Doc: "How long browsers keep the cookie after it was set; None means until they close."},
		{Name: "same_site", Kind: choice("lax", "strict", "none"), Default: `"lax"`,
			Doc: "The cookie's SameSite attribute. Use none if pages of other sites send the requests."},
	},
	Elsewhere: map[string]string{
		"name":      "it is called cookie here",
		"secure":    "the cookie is always Secure over HTTPS",
		"http_only": "the cookie is always HttpOnly",
	},
	Example: `sticky(cookie = "affinity", max_age = "24h")`,
	build: func(c *call) (starlark.Value, error) {
		o := &api.Sticky{Cookie: c.str("cookie"), MaxAge: c.duration("max_age"), SameSite: c.str("same_site")}
		if o.MaxAge != nil && o.MaxAge.Seconds < 1 {
			c.errorf("max_age", "max_age must be at least 1s; omit it to keep the cookie until the browser closes")
		}
		return c.newValue("sticky", o.Cookie, o, nil), nil
	},
}

var taskTLSFunc = &Func{
	Name:    "task_tls",
	Doc:     "How a route verifies tasks that serve HTTPS.",
	Returns: "task_tls",
	Params: []Param{
		{Name: "server_name", Kind: validText(spec.ServerNameProblem), Default: "None",
			Doc: "Name that the tasks' certificates must be valid for; None means the route's hostname."},
		{Name: "ca", Kind: kindOf("secret"), Default: "None",
			Doc: "Secret with the CA certificates in PEM format; None means the CAs that each node trusts."},
		{Name: "insecure", Kind: boolKind, Default: "False", Doc: "Accept any certificate."},
	},
	Elsewhere: map[string]string{
		"verify":               "insecure = True turns verification off",
		"insecure_skip_verify": "it is called insecure here",
		"sni":                  "it is called server_name here",
	},
	Example: `task_tls(server_name = "web.internal", ca = secret("ca.pem", external = True))`,
	build: func(c *call) (starlark.Value, error) {
		o := &taskTLSValue{
			spec: &api.TaskTls{ServerName: c.str("server_name"), Insecure: c.bool("insecure")},
			ca:   get[*Value](c, "ca"),
		}
		if o.ca != nil {
			o.spec.Ca = o.ca.name
			if o.spec.Insecure {
				c.errorf("insecure", "insecure = True would ignore ca: remove one of them")
			}
		}
		return c.newValue("task_tls", o.spec.ServerName, o, nil), nil
	},
}

// taskTLSValue is what a task_tls() returns.
type taskTLSValue struct {
	spec *api.TaskTls
	ca   *Value // nil: none
}

// validText returns the kind of strings in which problem finds nothing wrong.
func validText(problem func(string) string) Kind {
	return checked(textKind, func(s string) error {
		if p := problem(s); p != "" {
			return hinted{": " + p, ""}
		}
		return nil
	})
}

// switchKind returns the kind of an option that is True, False, or a value of this kind with its settings.
func switchKind(kind string) Kind {
	return Kind{Name: "bool or " + kind, Stub: "bool | " + kind + "_", read: func(v starlark.Value) (any, error) {
		if x, ok := v.(*Value); ok && x.kind == kind {
			return x, nil
		}
		if b, ok := v.(starlark.Bool); ok {
			return bool(b), nil
		}
		return nil, wrong("True, False or "+kind+"(...)", v)
	}}
}

// switched returns the settings of an option of a switchKind: usual for True, and nil for False.
func switched[T any](c *call, name string, usual *T) *T {
	if c.bool(name) {
		return usual
	}
	return specOf[*T](c, name)
}

// setRouteTransfer sets a route's compress, sticky and task_tls.
func (c *call) setRouteTransfer(route *routeValue) {
	r := route.spec
	r.Compress = switched(c, "compress", &api.Compression{Encodings: defaultEncodings, MinSize: defaultMinCompressed})
	r.Sticky = switched(c, "sticky", &api.Sticky{SameSite: "lax"})
	if o := switched(c, "task_tls", &taskTLSValue{spec: &api.TaskTls{}}); o != nil {
		r.TaskTls = o.spec
		if o.ca != nil {
			route.secrets = append(slices.Clip(route.secrets), o.ca)
		}
	}
	for _, p := range spec.TransferProblems(r) {
		c.errorf(p.Option, "%s", p.Text)
	}
}
