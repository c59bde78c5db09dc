package builtins

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"go.starlark.net/starlark"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

var certFunc = &Func{
	Name:    "cert",
	Doc:     "Your own certificate for a route, from two secrets that hold PEM files.",
	Returns: "cert",
	Params: []Param{
		{Name: "chain", Kind: kindOf("secret"), Position: true,
			Doc: "Secret with the certificate, followed by its CA certificates."},
		{Name: "key", Kind: kindOf("secret"), Position: true, Doc: "Secret with the private key."},
	},
	Example: `cert(secret("shop.crt", external = True), secret("shop.key", external = True))`,
	build: func(c *call) (starlark.Value, error) {
		chain, key := get[*Value](c, "chain"), get[*Value](c, "key")
		if chain == nil || key == nil {
			return c.newValue("cert", "", nil, nil), nil
		}
		return c.newValue("cert", chain.name, []*Value{chain, key}, nil), nil
	},
}

// tlsKind reads where the certificate of a route comes from: a string, or a cert.
var tlsKind = func() Kind {
	named := choice("acme", "internal", "passthrough", "off")
	return Kind{Name: "string or cert", Stub: "str | cert_", read: func(v starlark.Value) (any, error) {
		if x, ok := v.(*Value); ok && x.kind == "cert" {
			return x, nil
		}
		if s, err := named.read(v); err == nil {
			return s, nil
		}
		text, _ := starlark.AsString(v)
		return nil, wrongHint(`"acme" or "internal" or "passthrough" or "off" or a cert`, v,
			Suggest(text, named.Choices))
	}}
}()

// portOfKind reads a port by number, or by the name of a port().
var portOfKind = Kind{Name: "int or string", Stub: "int | str", read: func(v starlark.Value) (any, error) {
	if _, ok := v.(starlark.String); ok {
		return textKind.read(v)
	}
	return portNumberKind.read(v)
}}

// accessLogKind reads which part of the requests is logged, as a percentage.
var accessLogKind = Kind{Name: "bool or percentage", Stub: "bool | int | str", read: readAccessLog}

func readAccessLog(v starlark.Value) (any, error) {
	switch v {
	case starlark.True:
		return 100, nil
	case starlark.False:
		return 0, nil
	}
	if percent, err := percentKind.read(v); err == nil {
		return percent, nil
	}
	return nil, wrong(`True, False or a percentage from 0 to 100, such as "10%"`, v)
}

var routeFunc = &Func{
	Name: "route",
	Doc: "Routes a hostname to a service over HTTPS.\n" +
		"Every node accepts requests on ports 80 and 443, so point DNS at one or more nodes. The longest matching " +
		"path wins, and an exact hostname wins over a wildcard.",
	Returns: "route",
	Params: []Param{
		{Name: "host", Kind: textKind, Position: true,
			Doc: `Hostname, such as "shop.example.com". "*.example.com" matches all names with one more label.`},
		{Name: "path", Kind: textKind, Default: `"/"`,
			Doc: "Match requests for this path and the paths below it. With a `*` at its end, match all paths that " +
				`start with it: "/admin*" also matches /admin.php.`},
		{Name: "strip_path", Kind: boolKind, Default: "False",
			Doc: "Remove `path` from requests before forwarding them to tasks."},
		{Name: "port", Kind: portOfKind, Default: "None",
			Doc: "Port of the service, by number or name; None means its only port."},
		{Name: "tls", Kind: tlsKind, Default: `"acme"`,
			Doc: "Where the certificate comes from. acme: a public CA, Let's Encrypt by default; for a wildcard, the " +
				"cluster must be able to change DNS records (`orch route settings`). internal: the cluster's own CA, " +
				"whose root certificate clients must trust. passthrough: the tasks, which receive the hostname's TLS " +
				"connections unchanged. off: no certificate; the route serves only http:// requests. For your own " +
				"certificate, pass cert()."},
		{Name: "redirect_from", Kind: list(textKind), Default: "[]",
			Doc: `Other hostnames to redirect to this one, such as "www.shop.example.com".`},
		{Name: "https_only", Kind: boolKind, Default: "True", Doc: "Redirect http:// requests to https://."},
		{Name: "hsts", Kind: durationKind, Default: "None",
			Doc: `How long browsers should use https:// only, such as "8760h" (Strict-Transport-Security).`},
		{Name: "headers", Kind: headersKind, Default: "{}",
			Doc: `Headers to set in responses; "" removes a header.`},
		{Name: "request_headers", Kind: headersKind, Default: "{}",
			Doc: `Headers to set in the requests that tasks receive; "" removes a header.`},
		{Name: "allow", Kind: list(clientsKind), Default: "[]",
			Doc: `Client addresses to allow, such as "10.0.0.0/8". An empty list allows all clients.`},
		{Name: "auth", Kind: kindOf("secret"), Default: "None",
			Doc: "Secret with the users for basic authentication, one `name:hash` per line, as written by " +
				"`htpasswd`: bcrypt, MD5, SHA-1, SHA-256 or SHA-512."},
		{Name: "client_ca", Kind: kindOf("secret"), Default: "None",
			Doc: "Secret with CA certificates in PEM format. Only clients with a certificate from one of these CAs " +
				"may send requests. Tasks receive the certificate in the Client-Cert header."},
		{Name: "forward_auth", Kind: kindOf("forward_auth"), Default: "None",
			Doc: "Authentication service that checks each request: forward_auth()."},
		{Name: "cors", Kind: kindOf("cors"), Default: "None",
			Doc: "Let web pages from other origins use the route: cors()."},
		{Name: "rate_limit", Kind: kindOf("rate_limit"), Default: "None",
			Doc: "Limit the requests of each client: rate_limit()."},
		{Name: "max_body", Kind: sizeKind, Default: "None",
			Doc: "Maximum size of a request body; None means no limit."},
		{Name: "timeout", Kind: durationKind, Default: "None",
			Doc: "How long a task may take to start its response; None means 15m."},
		{Name: "compress", Kind: switchKind("compress"), Default: "False",
			Doc: "Compress text responses with zstd or gzip. To change the defaults, pass compress()."},
		{Name: "sticky", Kind: switchKind("sticky"), Default: "False",
			Doc: "Keep each client on one task with a cookie. To configure the cookie, pass sticky()."},
		{Name: "assets", Kind: textKind, Default: "None",
			Doc: `Path of the files whose names change with each version, such as "/assets/", as clients ask for it. ` +
				"During an update, a GET or HEAD below it that one version answers with 404 is tried on the other. " +
				"The last old task keeps running for this for 10s after its last page, or for `drain` if that is " +
				"shorter."},
		{Name: "task_tls", Kind: switchKind("task_tls"), Default: "False",
			Doc: "Connect to tasks over HTTPS. True verifies their certificates for the route's hostname with the " +
				"CAs that each node trusts. For another name or CA, pass task_tls()."},
		errorPagesParam,
		{Name: "access_log", Kind: accessLogKind, Default: "False",
			Doc: "Log requests, which `orch logs --access` prints. A percentage such as \"10%\" logs an evenly " +
				"spaced sample."},
		{Name: "take_over", Kind: textKind, Default: "None",
			Doc: "Stack that has this route now. It keeps the requests until this release has succeeded and a task " +
				"is ready, and gets them back if this route is removed. You need the right to change both stacks."},
		{Name: "share_with", Kind: list(stackPatternKind), Default: "[]",
			Doc: `Stacks that may have routes for this route's hostnames too, by name or by a pattern such as ` +
				`"shop-*". Without it, only operators who may change this stack can add such routes.`},
	},
	Elsewhere: map[string]string{
		"domain":          `give the host name by position: route("shop.example.com")`,
		"ssl":             `every route has HTTPS; tls = "off" turns it off`,
		"strip_prefix":    "it is called strip_path here",
		"entrypoints":     "every node serves ports 80 and 443",
		"certresolver":    `tls = "acme" gets the certificate from a public CA`,
		"max_body_size":   "it is called max_body here",
		"response_header": "it is called headers here",
		"client_auth":     "give the CAs of the clients' certificates: client_ca = secret(...)",
		"mtls":            "give the CAs of the clients' certificates: client_ca = secret(...)",
		"accesslog":       "it is called access_log here",
		"asset_path":      "it is called assets here",
		"log":             "access_log = True logs the requests",
	},
	Example: `route("shop.example.com", redirect_from = ["www.shop.example.com"])`,
	build: func(c *call) (starlark.Value, error) {
		r := &api.RouteSpec{
			Host: c.routeHost("host", c.str("host")), Path: c.str("path"), StripPath: c.bool("strip_path"),
			Plain: !c.bool("https_only"), Hsts: c.duration("hsts"), Headers: c.dict("headers"),
			RequestHeaders: c.dict("request_headers"), Allow: c.strings("allow"), MaxBody: get[int64](c, "max_body"),
			Timeout: c.duration("timeout"), AccessLog: uint32(c.int("access_log")), Origin: c.origin(),
			ShareWith: c.strings("share_with"),
		}
		c.normalizeRoutePath(r)
		for _, name := range c.strings("redirect_from") {
			r.RedirectFrom = append(r.RedirectFrom, c.routeHost("redirect_from", name))
		}
		route := &routeValue{spec: r}
		c.setRouteSecurity(route)
		c.setRouteTransfer(route)
		c.setRouteAssets(r)
		r.TakeOver = c.str("take_over")
		if r.TakeOver != "" && !spec.IsName(r.TakeOver) {
			c.errorf("take_over", "take_over must be the name of a stack, not %q", r.TakeOver)
		}
		route.configs = c.errorPages(r)
		c.checkRoute(r)
		switch port := get[any](c, "port").(type) {
		case int:
			r.Port = uint32(port)
		case string:
			route.port = port
		}
		return c.newValue("route", r.Host, route, starlark.StringDict{
			"host": starlark.String(r.Host), "path": starlark.String(r.Path),
			"url": starlark.String(spec.RouteURL(r, 80, 443)),
		}), nil
	},
}

// setRouteSecurity sets a route's certificate and the options that restrict its clients, and notes their secrets.
func (c *call) setRouteSecurity(route *routeValue) {
	r := route.spec
	switch tls := get[any](c, "tls").(type) {
	case string:
		r.Tls = tls
	case *Value:
		r.Tls = api.TLSSecret
		if pair, ok := tls.spec.([]*Value); ok {
			r.Certificate, r.Key = pair[0].name, pair[1].name
			route.secrets = pair
		}
	}
	if users := get[*Value](c, "auth"); users != nil {
		r.Auth = users.name
		route.secrets = append(slices.Clip(route.secrets), users)
	}
	r.ForwardAuth, r.Cors = specOf[*api.ForwardAuth](c, "forward_auth"), specOf[*api.Cors](c, "cors")
	r.RateLimit = specOf[*api.RateLimit](c, "rate_limit")
	if ca := get[*Value](c, "client_ca"); ca != nil {
		r.ClientCa = ca.name
		route.secrets = append(slices.Clip(route.secrets), ca)
	}
}

// normalizeRoutePath checks the path of a route, and removes a star or a slash from its end.
func (c *call) normalizeRoutePath(r *api.RouteSpec) {
	if start, ok := strings.CutSuffix(r.Path, "*"); ok && start != "" {
		r.Path = start
		r.Prefix = !strings.HasSuffix(start, "/") // "/admin/*" means the same as "/admin"
	}
	clean := path.Clean("/" + r.Path)
	isClean := strings.TrimSuffix(r.Path, "/") == strings.TrimSuffix(clean, "/")
	if !isClean || strings.ContainsAny(r.Path, "?#% ") {
		c.errorf("path", `path must look like "/shop", not %q`, c.str("path"))
		return
	}
	r.Path = clean
}

// setRouteAssets checks a route's path for assets, and sets it without a slash at its end.
func (c *call) setRouteAssets(r *api.RouteSpec) {
	r.Assets = c.str("assets")
	if r.Assets != "/" {
		r.Assets = strings.TrimSuffix(r.Assets, "/")
	}
	if problem := spec.AssetsProblem(r); problem != "" {
		c.errorf("assets", "%s", problem)
	}
}

// routeValue is what a route() returns; its service completes it.
type routeValue struct {
	spec    *api.RouteSpec // without port, unless that was given as a number
	port    string         // name of the port; "": given as a number, or the only one
	secrets []*Value
	configs []*Value
}

func (c *call) routeHost(param, name string) string {
	ascii, problem := spec.RouteHost(name)
	if problem != "" && c.has(param) {
		c.errorf(param, "%s %q: %s", param, name, problem)
		return name
	}
	return ascii
}

// checkRoute reports arguments that contradict each other.
func (c *call) checkRoute(r *api.RouteSpec) {
	if r.Tls == api.TLSPassthrough {
		for _, name := range []string{
			"forward_auth", "cors", "rate_limit",
			"path", "strip_path", "redirect_from", "https_only", "hsts", "headers", "request_headers", "auth",
			"client_ca", "error_pages", "max_body", "timeout", "access_log",
		} {
			if c.has(name) {
				c.errorf(name, `%s can't apply: with tls = "passthrough", only the tasks see the requests`, name)
			}
		}
		return
	}
	if r.Tls == api.TLSOff {
		c.servePlainHTTP(r)
	} else if r.ClientCa != "" && r.Plain {
		c.errorf("client_ca", "client_ca: http:// requests have no client certificate; remove https_only = False")
	}
	if strings.HasPrefix(r.Host, "*.") && len(r.RedirectFrom) > 0 {
		c.errorf("redirect_from", "redirect_from: requests can't be redirected to %q", r.Host)
	}
	if slices.Contains(r.RedirectFrom, r.Host) {
		c.errorf("redirect_from", "redirect_from: %q would be redirected to itself", r.Host)
	}
}

// servePlainHTTP lets a route with tls = "off" serve http:// requests, and reports the arguments that need HTTPS.
func (c *call) servePlainHTTP(r *api.RouteSpec) {
	if r.ClientCa != "" {
		c.errorf("client_ca", `client_ca: the route has no HTTPS, as tls is "off"`)
	}
	switch {
	case c.has("https_only") && !r.Plain:
		c.errorf("https_only", `https_only: the route has no HTTPS, as tls is "off"`)
	case r.Hsts != nil:
		c.errorf("hsts", `hsts: the route has no HTTPS, as tls is "off"`)
	default:
		r.Plain = true
	}
}

// routes returns the routes of a service, with their ports.
func (c *call) routes(ports []*api.PortSpec) (all []*api.RouteSpec) {
	for i, x := range get[[]any](c, "routes") {
		v, ok := x.(*Value).spec.(*routeValue)
		if !ok {
			continue
		}
		c.bad = c.bad || x.(*Value).bad // so that the stack doesn't report its errors again
		r := proto.CloneOf(v.spec)
		all = append(all, r)
		if r.Port > 0 {
			continue // route() has the port's number
		}
		var streams []*api.PortSpec
		for _, p := range ports {
			if p.Protocol != api.ProtocolUDP && (v.port == "" || p.Name == v.port) {
				streams = append(streams, p)
			}
		}
		switch {
		case len(streams) > 0 && (len(streams) == 1 || v.port != ""):
			r.Port = streams[0].Target
		case v.port != "":
			c.errorf("routes", "routes[%d]: the service has no port named %q", i, v.port)
		case len(streams) == 0:
			c.errorf("routes",
				"routes[%d] has no target port: add the one that the program listens on, as in ports = [8080]", i)
		default:
			c.errorf("routes", "routes[%d]: the service has several ports: add port = %d to route()", i,
				streams[0].Target)
		}
	}
	return all
}

// headersKind reads header fields of requests or responses.
var headersKind = checkedKeys(headerValuesKind, checkHeaderName)

var headerValuesKind = dict(checked(scalarKind, func(value string) error {
	if strings.ContainsFunc(value, isForbiddenInHeader) {
		return hinted{fmt.Sprintf(" must be one line of text, not %q", value), ""}
	}
	return nil
}))

// isForbiddenInHeader reports whether r is an ASCII control character other than a tab.
func isForbiddenInHeader(r rune) bool { return (r < ' ' && r != '\t') || r == 0x7f }

// checkHeaderName returns an error unless a playbook may set a header field of that name.
func checkHeaderName(name string) error {
	const separators = "()<>@,;:\\\"/[]?={} \t"
	for _, b := range []byte(name) {
		if b <= ' ' || b >= 0x7f || strings.IndexByte(separators, b) >= 0 {
			return hinted{fmt.Sprintf(" has the name %q, which no header field can have", name), ""}
		}
	}
	switch strings.ToLower(name) {
	case "":
		return hinted{" has an empty name", ""}
	case "connection", "content-length", "host", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade":
		return hinted{fmt.Sprintf(": %s is part of how messages are transferred, and can't be set", name), ""}
	}
	return nil
}

// stackPatternKind reads the name of a stack, or a pattern of such names.
var stackPatternKind = checked(textKind, func(s string) error {
	if !spec.IsStackPattern(s) {
		return hinted{fmt.Sprintf(` must be the name of a stack or a pattern such as "shop-*", not %q`, s), ""}
	}
	return nil
})

// clientsKind reads an address or a network.
var clientsKind = checked(textKind, func(s string) error {
	if _, err := netip.ParseAddr(s); err == nil {
		return nil
	}
	if p, err := netip.ParsePrefix(s); err == nil && p == p.Masked() {
		return nil
	}
	return hinted{fmt.Sprintf(` must be an address or a network such as "10.0.0.0/8", not %q`, s), ""}
})
