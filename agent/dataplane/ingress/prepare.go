package ingress

import (
	"context"
	"net/http"

	"orch/agent/dataplane/rules"
)

// This file applies a route to the heads of a request and its response, for HTTP/1 and HTTP/2 alike.

// incoming is the head of a client's request in either protocol.
type incoming struct {
	protocol             string // as the access log names it
	method, host, target []byte
	fields               fieldSet // only those that field.isForwarded accepts
	length               int64    // of the body; 0 if it is unknown
	isBare               bool     // neither a body nor another protocol follows
	canEncode            bool     // the protocol allows a compressed response

	authorization, forwardedFor, forwardedProto []byte // values of fields
	hasClaims                                   bool

	address string // of the connection's other end
	peer    *rules.Peer
	client  interface{ hasClientGone() bool } // nil: the context ends if the client leaves
}

// prepare decides where a request goes, and changes its target and fields to what the task gets. It returns a refusal
// if no task gets the request. Otherwise the caller must end the route's visit.
func (f *frontend) prepare(ctx context.Context, q *incoming) (route, *refusal) {
	if q.hasClaims && !f.proxies.trusts(q.address) {
		dropFields(q.fields, isClaim)
	}
	from := f.proxies.client(q.address, f.scheme(), q.forwardedFor, q.forwardedProto)
	asked := &rules.Request{
		Host: q.host, Target: q.target, Authorization: q.authorization, Peer: q.peer, Body: q.length,
		Preflight: string(q.method) == http.MethodOptions && q.isBare && rules.IsPreflight(namesOf(q.fields)),
		Cluster:   q.fields.Get(clusterField),
	}
	to, refused := f.route(from, asked, func() string { return q.fields.Get("Traceparent") })
	if to.needsAdmission() {
		gone := neverGone
		if q.client != nil {
			gone = q.client.hasClientGone
		}
		refused = f.admit(ctx, &to, refused, asked, string(q.method), asMap(q.fields), gone)
	}
	to.record.begin(q) // before any return, as refused requests are logged too, and before the target is stripped
	if refused != nil {
		return to, refused
	}
	to.asset = to.assetRequestOf(q)
	if to.rule != nil {
		target, ok := to.rule.Strip(q.target)
		if !ok {
			return to, errPath
		}
		q.target = target
	}
	to.visit, refused = to.backend.meter.Load().request(q.method, asked.Target)
	if refused == nil {
		to.changeRequest(q)
	}
	return to, refused
}

// changeRequest changes the fields of a request that was admitted.
func (r *route) changeRequest(q *incoming) {
	q.fields.Del("Proxy-Authorization") // it has only stayed this long for forward_auth
	if r.rule == nil {
		return
	}
	r.admission.changeRequest(q.fields)
	addLine(q.fields, r.rule.Certificate(q.peer))
	if r.rule.Compress != nil {
		r.encodings = negotiate(r.rule.Compress, q.fields, q.canEncode && string(q.method) != http.MethodHead)
	}
	changeFields(q.fields, r.rule.Requests())
}

// clientFields tell a task the client's address, the host that it has asked for, and its scheme. A rule that sets or
// removes one of them takes precedence.
var clientFields = [...]string{"X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"}

// changeResponse changes the fields of a task's final response. It returns the encoder for the body, which must be
// released, or nil if the body stays as it is.
func (r *route) changeResponse(status int, f fieldSet) *encoder {
	if r.rule == nil {
		return nil
	}
	changeFields(f, r.rule.Responses())
	r.admission.changeResponse(f) // afterward, so that no header makes a session's cookie public
	if r.encodings == nil {
		return nil
	}
	return r.encodings.apply(status, f)
}
