package ingress

import (
	"context"
	"net/http"

	"orch/agent/dataplane/rules"
)

// This file applies cors and forward_auth, for HTTP/1 and HTTP/2 alike. Routes without them never get here.

// admission is how cors and forward_auth change one request and its response. A nil admission changes nothing.
type admission struct {
	rule              *rules.Rule
	request, response []string // lines to add
}

// needsAdmission reports whether the request has to pass frontend.admit.
func (r *route) needsAdmission() bool {
	return r.rule != nil && (r.rule.Cors != nil || r.rule.ForwardAuth != nil)
}

// admit sets the admission of a request, and returns its refusal: the one that it has already, or else that of the
// authentication service. gone reports whether the client has left.
func (f *frontend) admit(
	ctx context.Context, to *route, refused *refusal, q *rules.Request, method string, h http.Header, gone func() bool,
) *refusal {
	rule := to.rule
	a := &admission{rule: rule, response: rule.CorsFields(h, q.Preflight)}
	to.admission = a
	if refused != nil || rule.ForwardAuth == nil || rule.Exempts(q) {
		return refused
	}
	request, response, refused := f.check(ctx, to, q, method, h, gone)
	a.request = request
	a.response = append(a.response, response...)
	return refused
}

func neverGone() bool { return false }

// changeRequest changes the header of a request.
func (a *admission) changeRequest(f fieldSet) {
	if a != nil {
		replaceFields(f, a.rule.Copies, a.request)
	}
}

// changeResponse changes the header of a response.
func (a *admission) changeResponse(f fieldSet) {
	if a != nil {
		replaceFields(f, a.rule.ReplacesCors, a.response)
	}
}

// changeReply changes a response that the node makes itself.
func (a *admission) changeReply(r *reply) {
	if a != nil {
		r.fields = append(r.fields, a.response...)
	}
}
