package spec

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// CorsProblem returns which parameter of a route's cors is wrong and why. problem is "" if all are valid.
func CorsProblem(c *api.Cors) (param, problem string) {
	hasOtherArguments := len(c.Methods)+len(c.Headers)+len(c.Expose) > 0 || c.Credentials || c.MaxAge != nil
	if len(c.Origins) == 0 && hasOtherArguments {
		return "origins", "without origins, the tasks set the CORS headers: add origins, or remove the other arguments"
	}
	for _, origin := range c.Origins {
		switch usual := canonicalOrigin(origin); {
		case origin == "*" && c.Credentials:
			return "origins", `origins: "*" with credentials would let every site act as your users; list the origins`
		case origin == "*":
			continue
		case usual == "":
			return "origins", fmt.Sprintf(`origins: %q is not an origin such as "https://app.example.com"`, origin)
		case usual != origin:
			return "origins", fmt.Sprintf("origins: browsers never send %q; write it as %q", origin, usual)
		}
	}
	for _, list := range []struct {
		param string
		names []string
	}{{"methods", c.Methods}, {"headers", c.Headers}, {"expose", c.Expose}} {
		for _, name := range list.names {
			if !isToken(name) {
				return list.param, fmt.Sprintf("%s: %q is not a name; list each one separately", list.param, name)
			}
		}
	}
	for _, method := range c.Methods {
		if upper := strings.ToUpper(method); upper != method {
			return "methods", fmt.Sprintf("methods: write %q as %q", method, upper)
		}
	}
	if c.Credentials && slices.Contains(c.Expose, "*") {
		return "expose", `expose: browsers ignore "*" with credentials; list the headers`
	}
	return "", ""
}

// canonicalOrigin returns an origin as browsers write it (RFC 6454, section 6.2), or "" if it is none.
func canonicalOrigin(origin string) string {
	u, err := url.Parse(origin)
	if err != nil || u.Scheme == "" || u.Hostname() == "" {
		return ""
	}
	host, problem := RouteHost(u.Hostname())
	if problem != "" {
		if strings.Contains(u.Hostname(), "*") {
			return "" // an invalid wildcard
		}
		// An origin may have a host that no route can have, such as an IP address.
		host = strings.ToLower(strings.TrimSuffix(u.Host, ":"+u.Port()))
	}
	if port, _ := strconv.Atoi(u.Port()); port > 0 && port != defaultPorts[u.Scheme] {
		host += ":" + strconv.Itoa(port)
	}
	return u.Scheme + "://" + host
}
