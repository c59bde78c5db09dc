package traefik

import "strings"

// Route is a route to a port of a service.
type Route struct {
	Service, AuthService *Service // the second is the one that forward_auth connects to, or nil
	Port                 string   // "": no label names it
	AuthPort             int
	At                   []string
	Call                 func() *Call // also makes the route's secrets and notes
}

// Value is an argument in a playbook: a string, a []string, an int, true, a []Label for a dict, a *Call, or what a
// function of Project has returned.
type Value any

// Call is a call of a builtin. Names has the name of each argument, or "" if it is given by position.
type Call struct {
	Func   string
	Names  []string
	Values []Value
}

func fn(name string, values ...Value) *Call { return &Call{name, make([]string, len(values)), values} }

// with adds an argument by name, unless the value is nil.
func (c *Call) with(name string, value Value) *Call {
	if value != nil {
		c.Names = append(c.Names, name)
		c.Values = append(c.Values, value)
	}
	return c
}

func (c *Call) withIf(isWanted bool, name string, value Value) *Call {
	if !isWanted {
		return c
	}
	return c.with(name, value)
}

// route returns the call for a chosen candidate, and makes its notes.
func (im *Project) route(c *candidate) *Call {
	route := fn("route", c.rule.host)
	if c.isWide {
		route.with("path", c.rule.path+"*")
	} else if c.path != "" {
		route.with("path", c.rule.path)
	}
	route.withIf(!c.isTLS, "tls", "off")
	route.withIf(c.stripsPath, "strip_path", true).withIf(c.isTLS, "hsts", c.hsts)
	if allow := c.allowedClients(); allow != nil {
		route.with("allow", allow.written)
	}
	secretOf := func(name, value string) Value { return im.Secret(c.at, c.target.Name+name, value, true) }
	if l := c.login; l != nil {
		// Routes share the secret for unknown users, so that it only has to be created once.
		if l.isKnown || l.secret == nil {
			l.secret = im.Secret(c.at, c.target.Name+"_users", strings.Join(l.users, "\n"), l.isKnown)
		}
		route.with("auth", l.secret)
	}
	if c.clientCA != "" {
		route.with("client_ca", secretOf("_client_ca", c.clientCA))
	}
	route.with("forward_auth", c.authServer.call()).with("rate_limit", c.rate.call()).with("cors", c.cors)
	route.with("max_body", c.maxBody).with("compress", c.compress).with("sticky", im.sticky(c))
	route.with("task_tls", c.taskTLS.call(func(ca string) Value { return secretOf("_ca", ca) }))
	route.withIf(len(c.headers) > 0, "headers", c.headers)
	route.withIf(len(c.requestHeaders) > 0, "request_headers", c.requestHeaders)
	for _, note := range c.notes {
		im.Note(c.at, "%s", note)
	}
	for _, todo := range c.todos {
		im.Todo(c.at, todo)
	}
	return route
}
