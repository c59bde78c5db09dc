package ingress

import (
	"cmp"
	"context"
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
	// referralField names the portal: a rule, or publishedPortal.
	referralField   = "X-Orch-Portal"
	publishedPortal = "port"
	// referralFor is how long a referral is reused. The URL's host name may move out of the cluster.
	referralFor = time.Minute
)

// portals is what the HTTP ports of a node know about each other. It is immutable.
type portals struct {
	fronts []*frontend
	askers map[string]bool // the names of the rules whose forward_auth has a URL
}

func portalsOf(fronts map[string]*frontend, routes []*api.Route) *portals {
	p := &portals{askers: map[string]bool{}}
	for _, f := range fronts {
		if f.protocol == api.ProtocolHTTP || f.secure() {
			p.fronts = append(p.fronts, f)
		}
	}
	for _, r := range routes {
		if r.Rule.GetForwardAuth().GetUrl() != "" {
			p.askers[rules.NameOf(r.Rule)] = true
		}
	}
	return p
}

// refer returns the referral for a request that is a check by a node of this cluster, or else nil. A client gains
// nothing by posing as one.
func (f *frontend) refer(q *rules.Request, portal string) *refusal {
	for _, list := range q.Checks {
		for name := range strings.SplitSeq(list, ",") { // a proxy may have joined the fields
			if f.portals.Load().askers[strings.TrimSpace(name)] {
				return &refusal{
					status: http.StatusForbidden, text: "nodes send the checks of forward_auth directly to the service",
					fields: []string{referralField + ": " + portal, "Cache-Control: no-store"}, valid: true,
				}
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
	stack        string // of the rule, with a slash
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
	port, _ := strconv.ParseUint(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]), 10, 16)
	stack, _, _ := strings.Cut(r.Service, "/")
	return &authURL{
		URL: u, host: []byte(u.Host), target: []byte(u.RequestURI()), path: u.RequestURI(),
		port: uint32(port), stack: stack + "/",
	}
}

// find returns the portal that takes a URL, if a referral has named it. It needs none if the stack itself has a route
// for exactly that host name. Any other route may only share its name with a server outside the cluster.
func (p *portals) find(u *authURL, referred string) (portal route, ok bool) {
	for _, f := range p.fronts {
		if referred == publishedPortal && f.published.Load() && f.port == u.port &&
			(f.hostIP == "" || f.hostIP == u.Hostname()) {
			return route{to: f.backend}, true
		}
		all := f.routing.Load()
		if all == nil {
			continue
		}
		r, ambiguous := all.rules.Choose(u.host, u.target)
		if r == nil || ambiguous || r.Passthrough {
			continue
		}
		// If the route has a forward_auth, too, a load balancer may send this path elsewhere.
		isOwn := strings.HasPrefix(r.Service, u.stack) && !strings.HasPrefix(r.Host, "*") && r.ForwardAuth == nil &&
			f.protocol == u.Scheme && (u.Port() == "" || f.port == u.port)
		if r.Name == referred || referred == "" && isOwn {
			return all.follow(r), true
		}
	}
	return route{}, false
}

var errPortal = &refusal{
	status: http.StatusBadGateway, valid: true,
	text: "forward_auth: the url leads back to the cluster, where this node can't follow it; pass the service instead",
}

// askURL is authCall.run for a forward_auth with a URL.
func (f *frontend) askURL(ctx context.Context, c *authCall, u *authURL, q *rules.Request) *refusal {
	referred := ""
	if r := u.referral.Load(); r != nil && time.Now().Before(r.until) {
		referred = r.portal
	}
	// A portal that doesn't allow the client's address may allow this node's, which only the receiver sees.
	portal, ok := f.portals.Load().find(u, referred)
	if !ok || portal.rule != nil && !portal.rule.Admits(q.Client) {
		c.outside = u.URL
		if refused := c.run(ctx); refused != nil || c.answer.Get(referralField) == "" {
			return refused
		}
		referred = c.answer.Get(referralField)
		if portal, ok = f.portals.Load().find(u, referred); !ok {
			return errPortal
		}
		u.referral.Store(&referral{referred, time.Now().Add(referralFor)})
	}
	c.outside, c.status, c.to, c.host, c.path = nil, 0, portal.to, u.Host, u.path
	if portal.rule == nil {
		return c.run(ctx)
	}
	return f.askRoute(ctx, c, &portal, rules.Request{
		Client: q.Client, Secure: true, Host: u.host, Target: u.target, Authorization: q.Authorization,
	})
}

// askRoute sends a check, which q describes, to the tasks of a portal's route. The route's guards apply, as they may be
// all that the forward_auth relies on.
func (f *frontend) askRoute(ctx context.Context, c *authCall, portal *route, q rules.Request) *refusal {
	r := portal.rule
	target, ok := r.Strip(q.Target)
	if !ok || r.Certified {
		return errPortal
	}
	if answer := r.AnswerAllowed(&q); answer != nil {
		return refusalOf(answer)
	}
	if r.ForwardAuth != nil {
		request, _, refused := f.check(ctx, portal, &q, http.MethodGet, c.header, c.left)
		if refused != nil {
			return refused
		}
		replaceFields(c.header, r.Copies, request)
	}
	if r.StripPath {
		c.path = string(target)
	}
	changeFields(c.header, r.Requests())
	refused := c.run(ctx)
	if refused == nil {
		changeFields(c.answer, r.Responses())
	}
	return refused
}
