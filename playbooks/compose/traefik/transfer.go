package traefik

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/engine/spec"
)

// This file carries over how requests get to tasks, and responses to clients.

// switched returns the value of an option of route() that is True, unless the call has arguments.
func switched(c *Call) Value {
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
	values := func(key string) []string { return commaList(strings.ToLower(im.settled(options.get(key)))) }
	isNever := func(t string) bool { return spec.CompressedTypeProblem(t) != "" }
	mayCompress := func(t string) bool {
		kind, _, _ := strings.Cut(t, "/")
		isStream := t == "text/event-stream" || strings.HasPrefix(t, "application/grpc")
		return !isStream && (!isAmong(kind, "image audio video") || strings.Contains(t, "svg"))
	}
	encodings := slices.DeleteFunc(values("encodings"), func(e string) bool { return e != "gzip" && e != "zstd" })
	types := slices.DeleteFunc(values("includedcontenttypes"), isNever)
	switch {
	case slices.ContainsFunc(values("excludedcontenttypes"), mayCompress):
		c.note("Traefik's middleware %s is left out: a route lists the types to compress, not those to exclude", d.name)
		return
	case len(encodings) == 0 && values("encodings") != nil, len(types) == 0 && values("includedcontenttypes") != nil:
		c.note("Traefik's middleware %s is left out: routes have none of its encodings or content types", d.name)
		return
	}
	made := fn("compress").withIf(len(encodings) > 0, "encodings", encodings).withIf(len(types) > 0, "types", types)
	if size, _ := strconv.Atoi(im.settled(options.get("minresponsebodybytes"))); size > 0 {
		value, _ := im.Size(c.at, strconv.Itoa(size))
		made.with("min_size", value)
	}
	c.compress = switched(made)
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
	seconds, _ := strconv.Atoi(im.settled(c.cookie.get("maxage")))
	if seconds < 0 || has(c.requestHeaders, "Cookie") || has(c.headers, "Set-Cookie") {
		c.note("Traefik's sticky cookie is left out, as it expires at once or the router's headers replace it")
		return nil
	}
	made := fn("sticky")
	if name := im.settled(c.cookie.get("name")); name != "" {
		key := c.host + " " + name
		im.cookies[key] = cmp.Or(im.cookies[key], c.target)
		if spec.CookieNameProblem(name) == "" && im.cookies[key] == c.target {
			made.with("cookie", name)
		} else {
			c.note("the sticky cookie gets another name, as %q is invalid or another service has it", name)
		}
	}
	made.withIf(seconds > 0, "max_age", fmt.Sprintf("%ds", seconds))
	if mode := strings.ToLower(im.settled(c.cookie.get("samesite"))); mode == "strict" || mode == "none" {
		made.with("same_site", mode)
	}
	return switched(made)
}

// taskTLS is how a route verifies tasks that serve HTTPS.
type taskTLS struct {
	serverName, ca string
	isInsecure     bool
}

// applyTransport follows createTLSConfig in pkg/server/service/transport.go. A service that names no transport has the
// one from Traefik's static configuration (pkg/provider/traefik/internal.go).
func (im *Project) applyTransport(c *candidate, balancer *setting) {
	scheme := strings.ToLower(im.settled(balancer.get("server.scheme")))
	if !slices.Contains([]string{"", "http", "h2c", "https"}, scheme) {
		c.refuse("Traefik connects to the service over %s, whereas routes use HTTP or HTTPS; correct that", scheme)
	}
	transport := c.proxy.transport
	if name := im.settled(balancer.get("serverstransport")); name != "" && name != "default@internal" {
		d := c.proxy.lookup("http.serverstransports", name, "docker")
		if d == nil || d.conflicts || d.provider != "file" {
			c.lacks("its serversTransport %s isn't defined once in the project", name)
			return
		}
		transport = d.setting
	} else if scheme != "https" {
		return
	}
	for key := range transport.leaves {
		if isAmong(key, "maxidleconnsperhost forwardingtimeouts disablehttp2") {
			c.note("%s of Traefik's serversTransport is left out", key)
		} else if !isAmong(key, "servername insecureskipverify rootcas") {
			c.lacks("routes have nothing like the option %s of its serversTransport", key)
		}
	}
	if scheme != "https" {
		return
	}
	t := &taskTLS{
		serverName: im.settled(transport.get("servername")),
		isInsecure: im.isOn(transport.get("insecureskipverify"), false),
	}
	switch files := commaList(im.settled(transport.get("rootcas"))); {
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
	made := fn("task_tls").withIf(t.serverName != "", "server_name", t.serverName)
	if t.ca != "" {
		made.with("ca", secretOf(t.ca))
	}
	return made.withIf(t.isInsecure, "insecure", true)
}
