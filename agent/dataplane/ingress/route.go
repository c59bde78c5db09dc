package ingress

import (
	"bytes"
	"context"
	"net/http"
	"time"

	"orch/agent/dataplane/rules"
)

// A port for HTTP or HTTPS may lead to the tasks of several services: rules choose by host name and path. What no rule
// takes goes to the service that publishes the port, if there is one.

// routing is the rules of a frontend. It is immutable.
type routing struct {
	rules    *rules.Table
	backends []*backend // by Rule.Index
	auth     []*backend // likewise, of forward_auth; nil if a rule has no such service
	urls     []*authURL // likewise
}

// follow returns where a rule leads.
func (all *routing) follow(r *rules.Rule) route {
	return route{rule: r, backend: all.backends[r.Index], auth: all.auth[r.Index], authURL: all.urls[r.Index]}
}

// route is where a request goes.
type route struct {
	backend       *backend
	rule          *rules.Rule // nil: no rule took it
	from          client
	responseTimer *stallTimer // HTTP/2: ends the request if the response doesn't start in time
	// attemptTimeout is that time for a service with autoscale, and otherwise 0. It only starts once there is a task,
	// as the service may have to wake first.
	attemptTimeout time.Duration
	visit          visit
	asset          assetRequest
	// record is for the access log. A request that a rule refuses has one, too.
	record *record

	auth      *backend // see routing
	authURL   *authURL
	admission *admission
	encodings *negotiation // nil: the rule compresses nothing
}

// challengePath is where CAs check a host name by HTTP (RFC 8555, section 8.3). HTTPS ports answer there too,
// because CAs follow redirects, such as those of a CDN.
const challengePath = "/.well-known/acme-challenge/"

// route returns where a request goes, or the response to one that tasks don't get.
func (f *frontend) route(from client, q *rules.Request, traceparent func() string) (route, *refusal) {
	all := f.routing.Load()
	if all == nil { // a published port without rules leaves all paths to its service
		return route{backend: f.backend, from: from}, f.refer(q, f.address)
	}
	if answer := f.health(q.Target); answer != nil {
		return route{}, answer
	}
	q.Client, q.Secure = from.address, from.scheme == "https"
	if token, is := bytes.CutPrefix(q.Target, []byte(challengePath)); is {
		if text := f.certificates.authorization(string(token)); text != "" {
			return route{}, &refusal{status: http.StatusOK, text: text, keepsConn: true}
		}
	}
	rule, ambiguous := all.rules.Choose(q.Host, q.Target)
	if rule == nil {
		if !f.published.Load() {
			return route{from: from}, refusalOf(rules.Unknown)
		}
		// No rule matches, but the service that publishes the port may read the path as one that a rule guards.
		if ambiguous {
			return route{}, errPath
		}
		return route{backend: f.backend, from: from}, f.refer(q, f.address)
	}
	to := all.follow(rule)
	to.from = from
	to.record = f.record(to, traceparent) // before the answer: checking a password takes time
	if ambiguous {
		return to, errPath
	}
	// The node that follows a referral applies all other guards itself, but can't know from which address it arrives.
	if referral := f.refer(q, rule.Name); referral != nil && rule.Admits(q.Client) {
		return to, referral
	}
	if answer := rule.Answer(q); answer != nil {
		return to, refusalOf(answer)
	}
	return to, nil
}

// limits returns the time limits of a request.
func (r route) limits() Limits {
	l := r.backend.limits
	if r.rule != nil && r.rule.Timeout != nil {
		l.Silence = r.rule.Timeout.AsDuration()
	}
	return l
}

// errPath refuses a path that a rule can't be applied to.
var errPath = &refusal{
	status: http.StatusBadRequest, keepsConn: true,
	text: "the path is ambiguous: write it as its route does, without escapes, dot segments and parameters",
}

// choose decides where the current request goes, and applies the rule that takes it. It returns the response to a
// request that tasks don't get.
func (x *exchange) choose(ctx context.Context) *refusal {
	q := &x.request
	if x.fixed != nil { // the request is from the translator, and the HTTP/2 side has applied its rule
		x.route = route{backend: x.fixed, from: client{scheme: q.Get(schemeField)}}
		q.Del(schemeField)
		x.asset = q.takeAssetField()
		x.limits = x.fixed.translatedLimits()
		return nil
	}
	in := incoming{
		protocol: "HTTP/1.1", method: q.method, host: q.authority, target: q.target, fields: &q.headers,
		length: q.body.length, isBare: q.body.isEmpty() && !q.upgrades,
		canEncode:     !q.isHTTP10, // without chunks, a client couldn't tell that a body was cut short
		authorization: q.value("authorization"), forwardedFor: q.forwardedFor, forwardedProto: q.forwardedProto,
		hasClaims: q.hasClaims, address: x.address, client: x,
	}
	if q.isHTTP10 {
		in.protocol = "HTTP/1.0"
	}
	if x.secured != nil {
		in.peer = x.secured.peer
	}
	var refused *refusal
	x.route, refused = x.front.prepare(ctx, &in)
	if x.hasWholeBody {
		x.record.fromClient().add(int(q.body.length))
	}
	if refused == nil {
		q.target, x.limits = in.target, x.route.limits()
	}
	return refused
}

type routeKey struct{}

// routeOf returns where an HTTP/2 client's request goes.
func routeOf(ctx context.Context) *route { return ctx.Value(routeKey{}).(*route) }
