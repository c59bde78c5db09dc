package ingress

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"orch/agent/dataplane/rules"
	"orch/engine/api"
)

// The URL of a forward_auth may lead back to the cluster, to a portal: a route, or a published HTTP port. Forwarding
// the check like any request would replace the fields that describe the client's request. So the node that receives it
// responds with a referral, and the node that sent it asks the portal's tasks itself.

const (
	// clusterField identifies the cluster that has sent a check, as only a node of the same cluster can follow a
	// referral. The receiver can't rely on knowing the protected route instead: its table may be older than the
	// sender's.
	clusterField = "X-Orch-Cluster"
	// referralField has the target that has arrived, a space, and the portal: a rule's name or a port's address.
	referralField = "X-Orch-Portal"
	// referralTTL is how long a referral is reused. The URL's host name may move out of the cluster.
	referralTTL = time.Minute
)

// portals is what a node needs to send and follow referrals. It is safe for concurrent use.
type portals struct {
	fronts atomic.Pointer[[]*frontend] // for HTTP and HTTPS
	roots  atomic.Pointer[string]      // see cluster
}

func (p *portals) set(all map[string]*frontend) {
	var fronts []*frontend
	for _, f := range all {
		if f.protocol == api.ProtocolHTTP || f.isHTTPS() {
			fronts = append(fronts, f)
		}
	}
	p.fronts.Store(&fronts)
}

// Identify replaces the root certificates of the cluster, by which nodes recognize each other's forward_auth checks.
func (p *Publisher) Identify(roots [][]byte) {
	var digests []string
	for _, root := range roots {
		sum := sha256.Sum256(root)
		digests = append(digests, hex.EncodeToString(sum[:8]))
	}
	p.portals.roots.Store(new(strings.Join(digests, " ")))
}

// cluster returns the value of clusterField: a digest of each root. While the CA is replaced, nodes share at least one.
func (p *portals) cluster() string {
	if list := p.roots.Load(); list != nil && *list != "" {
		return *list
	}
	return "unknown"
}

// refer returns the referral for a request that is a check by a node of this cluster, or else nil. A client gains
// nothing by posing as one.
func (f *frontend) refer(q *rules.Request, portal string) *refusal {
	if q.Cluster == "" {
		return nil
	}
	for digest := range strings.FieldsSeq(f.portals.cluster()) {
		if strings.Contains(q.Cluster, digest) {
			return &refusal{
				status: http.StatusForbidden, text: "nodes send the checks of forward_auth directly to the service",
				fields:    []string{referralField + ": " + string(q.Target) + " " + portal, "Cache-Control: no-store"},
				keepsConn: true,
			}
		}
	}
	return nil
}

// authURL is the URL of a rule's forward_auth. It is safe for concurrent use.
type authURL struct {
	*url.URL
	host, target []byte
	path         string // the same as target
	port         uint32
	referral     atomic.Pointer[referral]
}

type referral struct {
	portal string
	until  time.Time
}

// authURLOf returns the URL of a route's forward_auth, or nil.
func authURLOf(r *api.Route) *authURL {
	u, err := url.Parse(r.Rule.ForwardAuth.GetUrl())
	if err != nil || u.Host == "" {
		return nil
	}

	return &authURL{
		URL: u, host: []byte(u.Host), target: []byte(u.RequestURI()), path: u.RequestURI(), port: portOfURL(u),
	}
}

// portOfURL returns the port that a URL names, or else its scheme's default.
func portOfURL(u *url.URL) uint32 {
	switch {
	case u.Port() != "":
		port, _ := strconv.ParseUint(u.Port(), 10, 16)
		return uint32(port)
	case u.Scheme == "http":
		return 80
	case u.Scheme == "https":
		return 443
	}
	return 0
}

// mayReach reports whether a referral may name a port. An outside server must not direct checks to a private one.
func (u *authURL) mayReach(f *frontend) bool {
	if f.hostIP == "" || f.hostIP == "0.0.0.0" {
		return true // the port is open on all addresses
	}
	return f.port == u.port && (f.hostIP == u.Hostname() || u.Hostname() == "localhost")
}

// find returns the portal that a referral has named, if it takes the URL.
func (p *portals) find(u *authURL, referred string) (portal route, ok bool) {
	for _, f := range *p.fronts.Load() {
		if referred == f.address && f.published.Load() && u.mayReach(f) {
			return route{backend: f.backend}, true
		}
		all := f.routing.Load()
		if all == nil {
			continue
		}
		r, ambiguous := all.rules.Choose(u.host, u.target)
		if r == nil || ambiguous || r.Passthrough {
			continue
		}
		if r.Name == referred {
			return all.follow(r), true
		}
	}
	return route{}, false
}

// cached returns the portal of a URL's recent referral, if the check for this client can go there directly.
func (p *portals) cached(u *authURL, client string) (route, bool) {
	r := u.referral.Load()
	if r == nil || !time.Now().Before(r.until) {
		return route{}, false
	}
	portal, ok := p.find(u, r.portal)
	// The portal's allow list may lack the client's address but have this node's. Only the receiver sees from which
	// address a check arrives, so such a check goes to the URL each time.
	if portal.rule != nil && !portal.rule.Admits(client) {
		return route{}, false
	}
	return portal, ok
}

// acceptReferral returns the portal that a value of referralField names, and remembers it for later checks.
func (p *portals) acceptReferral(u *authURL, value string) (route, bool) {
	// A proxy on the way may have rewritten the path, for example from "/" to "/verify". A direct check would ask the
	// tasks for "/", which may be a public page whose status 200 would admit everybody.
	referred, isSamePath := strings.CutPrefix(value, u.path+" ")
	portal, ok := p.find(u, referred)
	if !ok || !isSamePath {
		return route{}, false
	}
	u.referral.Store(&referral{referred, time.Now().Add(referralTTL)})
	return portal, true
}

var errPortal = &refusal{
	status: http.StatusBadGateway, keepsConn: true,
	text: "forward_auth: the url leads back to the cluster, where this node can't follow it; pass the service instead",
}

// checkAtURL is authCall.run for a forward_auth with a URL.
func (f *frontend) checkAtURL(ctx context.Context, c *authCall, u *authURL, q *rules.Request) *refusal {
	portal, ok := f.portals.cached(u, q.Client)
	if !ok { // only a request to the URL shows whether it leads back to the cluster
		c.outside = u.URL
		c.header.Set(clusterField, f.portals.cluster())
		if refused := c.run(ctx); refused != nil {
			return refused
		}
		if c.responseHeader.Get(referralField) == "" {
			return nil // the service is outside the cluster, and has responded itself
		}
		c.header = c.header.Clone() // net/http may still be reading it
		c.header.Del(clusterField)
		portal, ok = f.portals.acceptReferral(u, c.responseHeader.Get(referralField))
		if !ok {
			return errPortal
		}
	}
	// The same call goes to the portal's tasks. The status of a referral must not pass for theirs.
	c.outside = nil
	c.status = 0
	c.backend = portal.backend
	c.host, c.path = u.Host, u.path
	if portal.rule == nil {
		return c.run(ctx) // a published port has no guards
	}
	return f.checkAtRoute(ctx, c, &portal, rules.Request{
		Client: q.Client, Secure: true, Host: u.host, Target: u.target, Authorization: q.Authorization,
	})
}

// checkedFields describe the request that a check is about, so a portal's route can't change them.
var checkedFields = [...]string{"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Method", "X-Forwarded-Uri"}

// checkAtRoute sends a check, which q describes, to the tasks of a portal's route. The route's guards apply, as they
// may be all that the forward_auth relies on.
func (f *frontend) checkAtRoute(ctx context.Context, c *authCall, portal *route, q rules.Request) *refusal {
	r := portal.rule
	target, ok := r.Strip(q.Target)
	if !ok || r.Certified { // a node has no client certificate for the portal
		return errPortal
	}
	if answer := r.AnswerAllowed(&q); answer != nil {
		return refusalOf(answer)
	}
	// The fields are saved here and restored below, as the route's options may replace any of them.
	var checked [len(checkedFields)][]string
	for i, name := range checkedFields {
		checked[i] = c.header[name]
	}
	if r.ForwardAuth != nil { // the portal is itself protected
		request, _, refused := f.check(ctx, portal, &q, http.MethodGet, c.header, c.hasClientLeft)
		if refused != nil {
			return refused
		}
		replaceFields(c.header, r.Copies, request)
	}
	if r.StripPath {
		c.path = string(target)
	}
	changeFields(c.header, r.Requests())
	for i, name := range checkedFields {
		c.header[name] = checked[i]
	}
	refused := c.run(ctx)
	if refused == nil {
		changeFields(c.responseHeader, r.Responses())
	}
	return refused
}
