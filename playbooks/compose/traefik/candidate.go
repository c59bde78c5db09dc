package traefik

import (
	"cmp"
	"fmt"
)

// candidate is what one router does for one hostname and path on one entry point. It may become a route.
type candidate struct {
	router   *definition
	proxy    *proxy
	entry    *entryPoint
	at       []string
	rule     alternative
	host     string // of the rule, as routes spell it
	path     string // of the rule, without a slash at its end
	prefix   string // the rule's path as Traefik compares it
	priority int
	target   *Service
	port     string
	isTLS    bool
	movedTo  string // the port of its route, if the entry point has another one

	guards
	ruleClients *networks // allow, narrowed by the rule's ClientIP; nil if the rule has none
	tlsOptions  string
	// skipsDefault means that its TLS options replace default ones that ask for client certificates.
	skipsDefault bool

	applied                 int // middlewares so far
	stripsPath              bool
	hasStripped             bool // it has passed a stripPrefix middleware
	hasCors                 bool // it has passed a middleware with CORS headers
	hsts, maxBody           Value
	printedMaxBody          string
	cors, compress          Value
	cookie                  *setting // of its sticky service
	taskTLS                 *taskTLS
	headers, requestHeaders []Label
	notes, todos            []string // for its route

	refusal    string // why it can't become a route, and what to do about that; "": it can
	isRepeated bool   // another candidate has the route for its path
	isWide     bool   // its route also matches within a segment, as PathPrefix does
}

// guards decide who may send requests.
type guards struct {
	allow            *networks
	login            *login
	clientCA         string
	authServer       *authServer
	rate             rate
	redirects        bool // to HTTPS
	hasUnknownGuards bool // there may be more, which routes lack
}

// refuse records that a candidate can't become a route. Only the first reason is reported, so the order of the checks
// decides which one the user sees.
func (c *candidate) refuse(format string, args ...any) {
	c.refusal = cmp.Or(c.refusal, fmt.Sprintf(format, args...))
}

// refuseGuard refuses a candidate that has something that may be a guard and can't be carried over.
func (c *candidate) refuseGuard(format string, args ...any) {
	c.hasUnknownGuards = true
	c.refuse(format+"; protect the service another way, then add its route in a playbook", args...)
}

func (c *candidate) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// allowedClients returns the allow list of the candidate's route, or nil if that is open to everyone.
func (c *candidate) allowedClients() *networks {
	if c.ruleClients != nil {
		return c.ruleClients
	}
	return c.allow
}
