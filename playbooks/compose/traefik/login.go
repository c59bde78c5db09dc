package traefik

import (
	"fmt"
	"slices"
	"strings"

	"orch/internal/htpasswd"
)

// login is the users of basic authentication.
type login struct {
	users   []string // name:hash
	isKnown bool     // else they are in a variable without a value, and somebody has to create the secret
	secret  Value    // with the users, once a route has needed it
}

// isWithin reports whether every user of l is also one of other.
func (l *login) isWithin(other *login) bool {
	if l == other {
		return true
	}
	if l == nil || !l.isKnown || !other.isKnown {
		return false // without a login everyone gets in, and unknown users can't be compared
	}
	for _, user := range l.users {
		if !slices.Contains(other.users, user) {
			return false
		}
	}
	return true
}

// readLogin reads the users from the file and the list; for one name, the last entry counts (pkg/middlewares/auth).
func (im *Project) readLogin(p *proxy, options *setting) (*login, error) {
	var lines []string
	if file := im.fixedValue(options.get("usersfile")); file != "" {
		content, err := im.proxyFile(p, file)
		if err != nil {
			return nil, err
		}
		lines = strings.Split(content, "\n")
	}
	listed, known := im.Resolve(options.get("users").text())
	l := &login{isKnown: known}
	for _, line := range append(lines, commaList(listed)...) {
		line = strings.TrimSpace(line)
		name, hash, _ := strings.Cut(line, ":")
		if hash == "" || line[0] == '#' {
			continue
		}
		l.users = slices.DeleteFunc(l.users, func(user string) bool { return strings.HasPrefix(user, name+":") })
		l.users = append(l.users, line)
	}
	return l, nil
}

// basicAuth carries over a password check. A request has to pass all of them, so of two, the narrower one counts.
func (im *Project) basicAuth(c *candidate, d *definition, options *setting) {
	// All routers with this middleware share one login, so that even unknown users count as the same.
	if d.login == nil {
		l, err := im.readLogin(c.proxy, options)
		if err != nil {
			c.refuseGuard("the users of its middleware %s are unknown: %v", d.name, err)
			return
		}
		d.login = l
	}
	switch l := d.login; {
	case l.isKnown && len(l.users) == 0:
		c.refuseGuard("its middleware %s has no users", d.name)
	case c.login == nil || l.isWithin(c.login):
		c.login = l
	case !c.login.isWithin(l):
		c.refuseGuard("it has two password checks with different users, whereas a route has one")
	}
	hasUnknownHash := func(user string) bool { return htpasswd.Check([]byte(user)) != nil }
	if d.login.isKnown && slices.ContainsFunc(d.login.users, hasUnknownHash) {
		c.todos = append(c.todos, fmt.Sprintf("the middleware %s has a user whose hash orch can't check; "+
			"create new hashes with `htpasswd -nB`", d.name))
	}
	if im.isOn(options.get("removeheader")) {
		c.setHeader(&c.requestHeaders, "Authorization", "") // an empty value removes the header
	}
}
