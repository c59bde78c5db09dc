package traefik

import (
	"maps"
	"slices"
	"strings"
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
	for _, name := range commaList(im.fixedValue(list)) {
		d := c.proxy.lookup("http.middlewares", name, from)
		c.applied++
		switch {
		case c.applied > maxMiddlewares:
			c.refuseGuard("it has more than %d middlewares", maxMiddlewares)
			return
		case d == nil:
			c.refuseGuard("its middleware %s isn't among those that Traefik reads from the project", name)
		case d.conflicts:
			c.refuseGuard("its middleware %s is defined twice with different settings", name)
		case slices.Contains(chains, d):
			c.refuseGuard("its middleware %s is a chain that contains itself", name)
		case len(d.children) != 1:
			c.refuseGuard("its middleware %s doesn't have exactly one type", name)
		case d.hasOnly("chain.middlewares"): // it is a chain, and has no other option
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
		c.refuseGuard("routes have nothing like its middleware %s (%s)", d.name, kind)
		return
	case row.harmless == "*":
		c.note("Traefik's middleware %s is left out: %s", d.name, row.advice)
		return
	}
	for key := range options.leaves {
		if isAmong(key, row.harmless) {
			c.note("%s.%s of Traefik is left out", kind, key)
		} else if !isAmong(key, row.carried) {
			c.refuseGuard("routes have nothing like the option %s of its middleware %s", key, d.name)
		}
	}
	row.carry(im, c, d, options)
}

func (im *Project) redirectScheme(c *candidate, d *definition, options *setting) {
	c.redirects = true
	if im.fixedValue(options.get("scheme")) != "https" {
		c.refuseGuard("its middleware %s redirects to another scheme than https", d.name)
	}
}

// stripPrefix removes the first prefix that a path has (pkg/middlewares/stripprefix).
func (im *Project) stripPrefix(c *candidate, d *definition, options *setting) {
	c.hasStripped = true
	prefixes := options.get("prefixes").text()
	// A variable only stays a param if the rule's path is written in the same way, so that both change together.
	if im.Source(prefixes) != im.Source(c.rule.path) {
		im.fixedValue(options.get("prefixes"))
	}
	for _, prefix := range commaList(im.current(prefixes)) {
		prefix = strings.TrimSuffix(prefix, "/")
		switch {
		case prefix == "":
			return // "/" matches every path and leaves it as it is
		case prefix == c.path && !c.stripsPath:
			c.stripsPath = true
			return
		case c.path == "": // every path of the service is open anyway
			c.todos = append(c.todos, "only the route's own path can be removed, not "+prefix)
		case c.stripsPath, strings.HasPrefix(c.path, prefix), isBelow(prefix, c.path):
			// Traefik would remove a second prefix, a part of the route's path, or more than that path. Any other
			// prefix matches none of the route's requests.
			c.refuse("its middleware %s removes %s, whereas a route can only remove its own path; change one of them",
				d.name, prefix)
		}
	}
}

func (im *Project) buffering(c *candidate, d *definition, options *setting) {
	limit := options.get("maxrequestbodybytes")
	if limit == nil || im.current(limit.value) == "0" {
		return // there is no limit
	}
	size, printed := im.Size(c.at, limit.value)
	if c.maxBody != nil && c.printedMaxBody != printed {
		c.refuseGuard("its middleware %s sets a second limit for request bodies", d.name)
	}
	c.maxBody, c.printedMaxBody = size, printed
}
