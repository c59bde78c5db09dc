package traefik

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/engine/spec"
)

// This file carries over how requests get to tasks, and responses to clients.

// callOrTrue returns the value of an option of route() that is True, unless the call has arguments.
func callOrTrue(c *Call) Value {
	if len(c.Values) == 0 {
		return true
	}
	return c
}

// compress follows New in pkg/middlewares/compress/compress.go.
func (im *Project) compress(c *candidate, d *definition, options *setting) {
	if !im.hasSection(options) {
		return
	}
	values := func(key string) []string { return commaList(strings.ToLower(im.fixedValue(options.get(key)))) }
	isUnsupported := func(t string) bool { return spec.CompressedTypeProblem(t) != "" }

	isUnknownEncoding := func(e string) bool { return e != "gzip" && e != "zstd" }
	encodings := slices.DeleteFunc(values("encodings"), isUnknownEncoding)
	types := slices.DeleteFunc(values("includedcontenttypes"), isUnsupported)
	// An empty list would mean the route's defaults, and so compress what Traefik doesn't.
	lostAllEncodings := len(encodings) == 0 && values("encodings") != nil
	lostAllTypes := len(types) == 0 && values("includedcontenttypes") != nil
	switch {
	case slices.ContainsFunc(values("excludedcontenttypes"), mayCompress):
		c.note("Traefik's middleware %s is left out: a route lists the types to compress, not those to exclude", d.name)
		return
	case lostAllEncodings, lostAllTypes:
		c.note("Traefik's middleware %s is left out: routes have none of its encodings or content types", d.name)
		return
	}
	call := fn("compress").withIf(len(encodings) > 0, "encodings", encodings).withIf(len(types) > 0, "types", types)
	if size, _ := strconv.Atoi(im.fixedValue(options.get("minresponsebodybytes"))); size > 0 {
		value, _ := im.Size(c.at, strconv.Itoa(size))
		call.with("min_size", value)
	}
	c.compress = callOrTrue(call)
}

// mayCompress reports whether a route might compress a content type. Excluding streams or media changes nothing.
func mayCompress(contentType string) bool {
	if contentType == "text/event-stream" || strings.HasPrefix(contentType, "application/grpc") {
		return false
	}
	kind, _, _ := strings.Cut(contentType, "/")
	return !isAmong(kind, "image audio video") || strings.Contains(contentType, "svg")
}

// stickyOptions are carried over. A route's cookie is always HttpOnly, and Secure over HTTPS.
const stickyOptions = `loadbalancer.sticky.cookie.name loadbalancer.sticky.cookie.maxage
	loadbalancer.sticky.cookie.samesite loadbalancer.sticky.cookie.secure loadbalancer.sticky.cookie.httponly`

// sticky returns the sticky option of a chosen candidate, or nil (pkg/server/service/loadbalancer/sticky.go).
func (im *Project) sticky(c *candidate) Value {
	if !im.hasSection(c.cookie) {
		return nil
	}
	has := func(headers []Label, name string) bool {
		return slices.ContainsFunc(headers, func(h Label) bool { return h.Name == name })
	}
	seconds, _ := strconv.Atoi(im.fixedValue(c.cookie.get("maxage")))
	if seconds < 0 || has(c.requestHeaders, "Cookie") || has(c.headers, "Set-Cookie") {
		return nil // the cookie expires at once, or the router's headers replace it
	}
	call := fn("sticky")
	if name := im.fixedValue(c.cookie.get("name")); name != "" {
		key := c.host + " " + name
		if im.cookies[key] == nil { // two services on one hostname would overwrite each other's cookie
			im.cookies[key] = c.target
		}
		if spec.CookieNameProblem(name) == "" && im.cookies[key] == c.target {
			call.with("cookie", name)
		} else {
			c.note("the sticky cookie gets another name, as %q is invalid or another service has it", name)
		}
	}
	call.withIf(seconds > 0, "max_age", fmt.Sprintf("%ds", seconds))
	if mode := strings.ToLower(im.fixedValue(c.cookie.get("samesite"))); mode == "strict" || mode == "none" {
		call.with("same_site", mode)
	}
	return callOrTrue(call)
}

// taskTLS is how a route verifies tasks that serve HTTPS.
type taskTLS struct {
	serverName, ca string
	isInsecure     bool
}

// applyTransport follows createTLSConfig in pkg/server/service/transport.go. A service that names no transport has the
// one from Traefik's static configuration (pkg/provider/traefik/internal.go).
func (im *Project) applyTransport(c *candidate, balancer *setting) {
	scheme := strings.ToLower(im.fixedValue(balancer.get("server.scheme")))
	if !slices.Contains([]string{"", "http", "h2c", "https"}, scheme) {
		c.refuse("Traefik connects to the service over %s, whereas routes use HTTP or HTTPS; correct that", scheme)
	}
	transport := c.proxy.transport
	if name := im.fixedValue(balancer.get("serverstransport")); name != "" && name != "default@internal" {
		d := c.proxy.lookup("http.serverstransports", name, "docker")
		if d == nil || d.conflicts || d.provider != "file" {
			c.refuseGuard("its serversTransport %s isn't defined once in the project", name)
			return
		}
		transport = d.setting
	} else if scheme != "https" {
		return // the default transport's TLS options are meant for other services
	}
	for key := range transport.leaves {
		if isAmong(key, "maxidleconnsperhost forwardingtimeouts disablehttp2") {
			c.note("%s of Traefik's serversTransport is left out", key)
		} else if !isAmong(key, "servername insecureskipverify rootcas") {
			c.refuseGuard("routes have nothing like the option %s of its serversTransport", key)
		}
	}
	if scheme == "https" {
		im.applyTaskTLS(c, transport)
	}
}

// applyTaskTLS carries over how Traefik verifies the certificates of a service.
func (im *Project) applyTaskTLS(c *candidate, transport *setting) {
	t := &taskTLS{
		serverName: im.fixedValue(transport.get("servername")),
		isInsecure: im.isOn(transport.get("insecureskipverify")),
	}
	switch files := commaList(im.fixedValue(transport.get("rootcas"))); {
	case t.serverName == "" && !t.isInsecure:
		c.refuse("orch finds no serverName or insecureSkipVerify for Traefik's HTTPS connections to the service; " +
			"add the route in a playbook, with task_tls")
	case t.serverName != "" && spec.ServerNameProblem(t.serverName) != "":
		c.refuse("the serverName of its serversTransport isn't a hostname; correct it")
	case !t.isInsecure && files != nil:
		t.ca = im.certificates(c, files, "its service's certificates")
	}
	c.taskTLS = t
}

// call returns the option for route(); secretOf returns the secret with a value.
func (t *taskTLS) call(secretOf func(value string) Value) Value {
	if t == nil {
		return nil
	}
	call := fn("task_tls").withIf(t.serverName != "", "server_name", t.serverName)
	if t.ca != "" {
		call.with("ca", secretOf(t.ca))
	}
	return call.withIf(t.isInsecure, "insecure", true)
}
