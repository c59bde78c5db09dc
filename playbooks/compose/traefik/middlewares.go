package traefik

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"orch/internal/htpasswd"
)

// middleware says what becomes of one kind of Traefik's middlewares. A router gets no route if it has a kind that isn't
// in the table, or an option that its row doesn't list.
type middleware struct {
	carried  string // options that carry reads
	harmless string // options that guard nothing, and are left out with a note; "*": the whole middleware
	advice   string // for that note
	carry    func(im *Project, c *candidate, d *definition, options *setting)
}

// middlewares has the kinds by their lowercase names (pkg/config/dynamic/middlewares.go). A chain is only a list of
// others, which applyMiddlewares follows.
var middlewares = map[string]middleware{
	"basicauth": {carried: "users usersfile removeheader", harmless: "realm", carry: (*Project).basicAuth},
	"ipallowlist": {
		carried: "sourcerange ipstrategy.depth", harmless: "rejectstatuscode", carry: (*Project).allowList,
	},
	"ipwhitelist":    {carried: "sourcerange ipstrategy.depth", carry: (*Project).allowList},
	"redirectscheme": {carried: "scheme port permanent", carry: (*Project).redirectScheme},
	"stripprefix":    {carried: "prefixes", harmless: "forceslash", carry: (*Project).stripPrefix},
	"buffering": {
		carried:  "maxrequestbodybytes",
		harmless: "memrequestbodybytes maxresponsebodybytes memresponsebodybytes retryexpression",
		carry:    (*Project).buffering,
	},
	"headers": {
		carried: "customrequestheaders customresponseheaders stsseconds sslredirect ssltemporaryredirect " +
			corsOptions + " " + strings.Join(slices.Collect(maps.Keys(namedHeaders)), " "),
		harmless: `accesscontrolalloworigin accesscontrolalloworiginlistregex hostsproxyheaders sslproxyheaders sslhost
			sslforcehost stsincludesubdomains stspreload forcestsheader isdevelopment`,
		carry: (*Project).headers,
	},
	"forwardauth": {
		carried:  "address authresponseheaders trustforwardheader addauthcookiestoresponse preservelocationheader",
		harmless: "headerfield maxresponsebodysize authsigninurl",
		carry:    (*Project).forwardAuth,
	},
	"ratelimit": {carried: "average period burst sourcecriterion.ipstrategy.depth", carry: (*Project).rateLimit},
	"compress": {
		carried:  "encodings includedcontenttypes excludedcontenttypes minresponsebodybytes",
		harmless: "defaultencoding",
		carry:    (*Project).compress,
	},
	"retry":          {harmless: "*", advice: "orch retries by itself"},
	"circuitbreaker": {harmless: "*", advice: "orch sends requests only to ready tasks"},
	"contenttype":    {harmless: "*", advice: "let the program set Content-Type"},
	"errors":         {harmless: "*", advice: "clients get the program's own error pages"},
	"grpcweb":        {harmless: "*", advice: "let the program serve gRPC-Web"},
}

// maxMiddlewares limits the middlewares of a router, as chains of chains multiply.
const maxMiddlewares = 100

// applyMiddlewares applies a list of references from a provider. chains are those that lead to the list.
func (im *Project) applyMiddlewares(c *candidate, list *setting, from string, chains []*definition) {
	for _, name := range commaList(im.settled(list)) {
		d := c.proxy.lookup("http.middlewares", name, from)
		switch c.applied++; {
		case c.applied > maxMiddlewares:
			c.lacks("it has more than %d middlewares", maxMiddlewares)
			return
		case d == nil:
			c.lacks("its middleware %s isn't among those that Traefik reads from the project", name)
		case d.conflicts:
			c.lacks("its middleware %s is defined twice with different settings", name)
		case slices.Contains(chains, d):
			c.lacks("its middleware %s is a chain that contains itself", name)
		case len(d.children) != 1:
			c.lacks("its middleware %s doesn't have exactly one type", name)
		case d.other("chain.middlewares") == "":
			im.applyMiddlewares(c, d.get("chain.middlewares"), d.provider, append(slices.Clip(chains), d))
		default:
			im.applyMiddleware(c, d, d.children[0])
		}
	}
}

func (im *Project) applyMiddleware(c *candidate, d *definition, options *setting) {
	kind := strings.ToLower(options.name)
	row, ok := middlewares[kind]
	switch {
	case !ok:
		c.lacks("routes have nothing like its middleware %s (%s)", d.name, kind)
		return
	case row.harmless == "*":
		c.note("Traefik's middleware %s is left out: %s", d.name, row.advice)
		return
	}
	for key := range options.leaves {
		if isAmong(key, row.harmless) {
			c.note("%s.%s of Traefik is left out", kind, key)
		} else if !isAmong(key, row.carried) {
			c.lacks("routes have nothing like the option %s of its middleware %s", key, d.name)
		}
	}
	row.carry(im, c, d, options)
}

// login is the users of basic authentication.
type login struct {
	users   []string // name:hash
	isKnown bool     // else they are in a variable without a value, and somebody has to create the secret
	secret  Value    // that one
}

// isWithin reports whether every user of l is also one of other.
func (l *login) isWithin(other *login) bool {
	return l == other || l != nil && l.isKnown && other.isKnown &&
		!slices.ContainsFunc(l.users, func(u string) bool { return !slices.Contains(other.users, u) })
}

// basicAuth reads the users from the file and the list; for one name, the last entry counts (pkg/middlewares/auth).
func (im *Project) basicAuth(c *candidate, d *definition, options *setting) {
	if d.login == nil {
		var lines []string
		if file := im.settled(options.get("usersfile")); file != "" {
			content, err := im.proxyFile(c.proxy, file)
			if err != nil {
				c.lacks("the users of its middleware %s are unknown: %v", d.name, err)
				return
			}
			lines = strings.Split(content, "\n")
		}
		listed, known := im.Resolve(cmp.Or(options.get("users"), &setting{}).value)
		d.login = &login{isKnown: known}
		for _, line := range append(lines, commaList(listed)...) {
			line = strings.TrimSpace(line)
			if name, hash, _ := strings.Cut(line, ":"); hash != "" && line[0] != '#' {
				d.login.users = append(slices.DeleteFunc(d.login.users, func(u string) bool {
					return strings.HasPrefix(u, name+":")
				}), line)
			}
		}
	}
	switch l := d.login; {
	case l.isKnown && len(l.users) == 0:
		c.lacks("its middleware %s has no users", d.name)
	case c.login == nil || l.isWithin(c.login):
		c.login = l
	case !c.login.isWithin(l):
		c.lacks("it has two password checks with different users, whereas a route has one")
	}
	if d.login.isKnown && slices.ContainsFunc(d.login.users, func(u string) bool {
		return htpasswd.Check([]byte(u)) != nil
	}) {
		c.todos = append(c.todos, fmt.Sprintf("the middleware %s has a user whose hash orch can't check; "+
			"create new hashes with `htpasswd -nB`", d.name))
	}
	if im.isOn(options.get("removeheader"), false) {
		c.setHeader(&c.requestHeaders, "Authorization", "")
	}
}

// networks is a list of allowed clients.
type networks struct {
	written []string
	parsed  []netip.Prefix // nil if a variable has no value
}

// isWithin reports whether every client of n is also one of other.
func (n *networks) isWithin(other *networks) bool {
	return n != nil && (slices.Equal(n.written, other.written) || n.parsed != nil &&
		!slices.ContainsFunc(n.parsed, func(p netip.Prefix) bool { return !other.contains(p) }))
}

func (n *networks) contains(p netip.Prefix) bool {
	return slices.ContainsFunc(n.parsed, func(q netip.Prefix) bool {
		return q.Bits() <= p.Bits() && q.Contains(p.Addr())
	})
}

// narrowed returns the clients that are both in before, unless that is nil, and in a list.
func (im *Project) narrowed(c *candidate, before *networks, list []string) *networks {
	n, allKnown := &networks{}, true
	for _, t := range list {
		value, known := im.Resolve(t)
		if allKnown = allKnown && known; !known {
			n.written = append(n.written, t)
			continue
		}
		for _, s := range commaList(value) {
			p, err := netip.ParsePrefix(s)
			if a, notOne := netip.ParseAddr(s); notOne == nil {
				p, err = a.Prefix(a.BitLen())
			}
			switch {
			case err != nil:
				c.lacks("its allowed client %q is neither an address nor a network", s)
			case p != p.Masked():
				n.written = append(n.written, p.Masked().String())
			case s == value:
				n.written = append(n.written, t) // a variable stays a param
			default:
				n.written = append(n.written, s)
			}
			n.parsed = append(n.parsed, p.Masked())
		}
		if len(commaList(value)) != 1 {
			im.Fix(c.at, t) // for its note
		}
	}
	if !allKnown {
		n.parsed = nil
	}
	if before != nil && !slices.Equal(before.written, n.written) {
		both := &networks{}
		for _, p := range slices.Concat(before.parsed, n.parsed) {
			if before.contains(p) && n.contains(p) && !both.contains(p) {
				both.parsed, both.written = append(both.parsed, p), append(both.written, p.String())
			}
		}
		for _, t := range slices.Concat(before.written, n.written) {
			im.settled(&setting{value: t, at: c.at}) // for its note
		}
		n = both
	}
	if len(n.written) == 0 { // for a route, an empty list allows everyone
		c.lacks("orch finds no client that all of its allow lists accept")
	}
	if c.entry.settings.get("proxyprotocol") != nil {
		c.lacks("its allow list checks addresses from the PROXY protocol, which needs " +
			"`orch route settings --trusted-proxy`")
	}
	return n
}

func (im *Project) allowList(c *candidate, d *definition, options *setting) {
	if depth := im.settled(options.get("ipstrategy.depth")); depth != "" && depth != "0" {
		c.lacks("its middleware %s checks an address in X-Forwarded-For, which needs "+
			"`orch route settings --trusted-proxy`", d.name)
	}
	c.allow = im.narrowed(c, c.allow, commaList(cmp.Or(options.get("sourcerange"), &setting{}).value))
}

// applyClients carries over the rule's ClientIP. It is no guard, as other clients go on to the next router.
func (im *Project) applyClients(c *candidate) {
	if c.rule.clients != nil {
		c.reach = im.narrowed(c, c.allow, c.rule.clients)
	}
}

func (im *Project) redirectScheme(c *candidate, d *definition, options *setting) {
	if c.redirects = true; im.settled(options.get("scheme")) != "https" {
		c.lacks("its middleware %s redirects to another scheme than https", d.name)
	}
}

// stripPrefix removes the first prefix that a path has (pkg/middlewares/stripprefix).
func (im *Project) stripPrefix(c *candidate, d *definition, options *setting) {
	c.hasStripped = true
	prefixes := cmp.Or(options.get("prefixes"), &setting{}).value
	if im.Source(prefixes) != im.Source(c.rule.path) {
		im.settled(options.get("prefixes")) // for its note
	}
	for _, prefix := range commaList(im.current(prefixes)) {
		switch prefix = strings.TrimSuffix(prefix, "/"); {
		case prefix == "":
			return
		case prefix == c.path && !c.stripsPath:
			c.stripsPath = true
			return
		case c.path == "": // every path of the service is open anyway
			c.todos = append(c.todos, "only the route's own path can be removed, not "+prefix)
		case c.stripsPath || strings.HasPrefix(c.path, prefix) || isBelow(prefix, c.path):
			c.refuse("its middleware %s removes %s, whereas a route can only remove its own path; change one of them",
				d.name, prefix)
		}
	}
}

func (im *Project) buffering(c *candidate, d *definition, options *setting) {
	limit := options.get("maxrequestbodybytes")
	if limit == nil || im.current(limit.value) == "0" {
		return
	}
	size, printed := im.Size(c.at, limit.value)
	if c.maxBody != nil && c.printedMaxBody != printed {
		c.lacks("its middleware %s sets a second limit for request bodies", d.name)
	}
	c.maxBody, c.printedMaxBody = size, printed
}

// namedHeaders are the response headers that Traefik has options for. An option with a value here is a switch.
var namedHeaders = map[string]struct{ name, value string }{
	"framedeny":                       {"X-Frame-Options", "DENY"},
	"contenttypenosniff":              {"X-Content-Type-Options", "nosniff"},
	"browserxssfilter":                {"X-XSS-Protection", "1; mode=block"},
	"custombrowserxssvalue":           {name: "X-XSS-Protection"},
	"customframeoptionsvalue":         {name: "X-Frame-Options"},
	"referrerpolicy":                  {name: "Referrer-Policy"},
	"featurepolicy":                   {name: "Feature-Policy"},
	"permissionspolicy":               {name: "Permissions-Policy"},
	"contentsecuritypolicy":           {name: "Content-Security-Policy"},
	"contentsecuritypolicyreportonly": {name: "Content-Security-Policy-Report-Only"},
}

func (im *Project) headers(c *candidate, d *definition, options *setting) {
	im.cors(c, d, options)
	for key, s := range options.leaves {
		named, isNamed := namedHeaders[key]
		switch kind, name, _ := strings.Cut(key, "."); {
		case kind == "customresponseheaders" && name != "":
			c.setHeader(&c.headers, canonical(name), s.value)
		case kind == "customrequestheaders" && name != "":
			c.setHeader(&c.requestHeaders, canonical(name), s.value)
		case key == "framedeny" && options.get("customframeoptionsvalue") != nil: // the custom value wins
		case isNamed && named.value == "":
			c.setHeader(&c.headers, named.name, s.value)
		case isNamed && im.isOn(s, false):
			c.setHeader(&c.headers, named.name, named.value)
		case key == "sslredirect", key == "ssltemporaryredirect":
			c.redirects = c.redirects || im.hasSection(s)
		case key == "stsseconds":
			if seconds, _ := strconv.Atoi(im.settled(s)); seconds >= 3600 {
				c.hsts = fmt.Sprintf("%dh", seconds/3600)
			} else if seconds > 0 {
				c.hsts = fmt.Sprintf("%ds", seconds)
			}
		}
	}
}

func (c *candidate) setHeader(d *[]Label, name string, value string) {
	if isAmong(strings.ToLower(name), "connection content-length keep-alive te trailer transfer-encoding upgrade") {
		c.note("Traefik's header %s is left out: routes set it themselves", name)
		return
	}
	if name == "Host" {
		c.lacks("routes can't change the Host header")
	}
	*d = append(slices.DeleteFunc(*d, func(h Label) bool { return h.isHeader(name) }), Label{name, value, c.at})
}

func (l Label) isHeader(name string) bool { return strings.EqualFold(l.Name, name) }

// canonical returns the usual spelling of a lowercase header field.
func canonical(name string) string {
	parts := strings.Split(name, "-")
	for i, p := range parts {
		if p != "" {
			parts[i] = strings.ToUpper(p[:1]) + p[1:]
		}
	}
	return strings.Join(parts, "-")
}
