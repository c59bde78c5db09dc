package render

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/span"
)

// Certificate returns the state of a route's certificate in words.
func Certificate(r *api.RouteStatus) string {
	c := r.Certificate
	if c == nil {
		switch r.Spec.GetTls() {
		case api.TLSOff:
			return "none: http:// only"
		case api.TLSPassthrough:
			return "passed through: the tasks have their own"
		default:
			return ownCertificate(r)
		}
	}
	text := c.State
	if c.ExpiresAt != nil {
		text = "valid until " + Day(c.ExpiresAt)
		if !c.ExpiresAt.AsTime().After(time.Now()) {
			text = "expired on " + Day(c.ExpiresAt)
		}
		if c.State != api.CertificateValid {
			text += "; renewal is " + c.State
		}
	}
	if c.Reason != "" {
		text += ": " + c.Reason
	}
	if c.RetryAt != nil {
		text += "; next attempt in " + span.Format(max(time.Until(c.RetryAt.AsTime()), 0).Round(time.Second))
	}
	return text
}

// ownCertificate returns the source of a certificate from secrets, and what is wrong with it.
func ownCertificate(r *api.RouteStatus) string {
	text := "from secret " + r.Spec.GetCertificate()
	for _, p := range r.OwnCertificate.GetProblems() {
		text += "; " + p.Text
	}
	return text
}

// Day returns a date as YYYY-MM-DD, in local time; "" if it is unset.
func Day(t *timestamppb.Timestamp) string {
	if t == nil {
		return ""
	}
	return t.AsTime().Local().Format(time.DateOnly)
}
