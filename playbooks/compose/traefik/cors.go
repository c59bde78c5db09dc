package traefik

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// corsOptions are those of a headers middleware that cors reads.
const corsOptions = `accesscontrolallowcredentials accesscontrolallowheaders accesscontrolallowmethods
	accesscontrolalloworiginlist accesscontrolexposeheaders accesscontrolmaxage addvaryheader`

// cors follows pkg/middlewares/headers/header.go. A route without cors lets no other origin in by itself, so what can't
// be carried over is left out.
func (im *Project) cors(c *candidate, d *definition, options *setting) {
	isSet := false
	for key := range options.leaves {
		if key != "addvaryheader" && isAmong(key, corsOptions) { // that one allows nothing by itself
			isSet = true
		}
	}
	if !isSet {
		return
	}
	values := func(key string) []string { return commaList(im.fixedValue(options.get("accesscontrol" + key))) }
	o := &api.Cors{
		Origins: values("alloworiginlist"), Methods: values("allowmethods"), Headers: values("allowheaders"),
		Expose: values("exposeheaders"), Credentials: im.isOn(options.get("accesscontrolallowcredentials")),
	}
	_, problem := spec.CorsProblem(o)
	isPattern := func(origin string) bool { return origin != "*" && strings.Contains(origin, "*") }
	switch {
	case c.hasCors:
		problem = "an earlier middleware answers the preflight requests"
	case c.login != nil || c.authServer != nil:
		problem = "Traefik asks for a login first, whereas a route answers preflight requests without one"
	case len(o.Origins) == 0:
		problem = "it lists no origins"
	case slices.ContainsFunc(o.Origins, isPattern):
		problem = `Traefik takes the "*" in its origins literally, whereas a route doesn't`
	}
	c.hasCors = true
	if problem != "" {
		c.note("the CORS headers of Traefik's middleware %s are left out: %s", d.name, problem)
		return
	}
	// Without these two, a route would allow all methods and headers.
	call := fn("cors", o.Origins).with("methods", o.Methods).with("headers", o.Headers)
	call.withIf(len(o.Expose) > 0, "expose", o.Expose).withIf(o.Credentials, "credentials", true)
	if seconds, err := strconv.ParseUint(im.fixedValue(options.get("accesscontrolmaxage")), 10, 31); err == nil {
		call.with("max_age", fmt.Sprintf("%ds", seconds))
	}
	c.cors = call
}
