package acme

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"orch/engine/certs"
)

// rateLimitPause is the pause after a rate limit if the CA names none.
const rateLimitPause = time.Hour

// problem returns an error of a CA, or of the way there, as a *certs.Problem; nil for nil.
func problem(err error) error {
	if err == nil {
		return nil
	}
	return describe(err)
}

// orderProblem is problem for a step of an order, and also says whether to give the order up.
func orderProblem(err error) error {
	if err == nil {
		return nil
	}
	p := describe(err)
	p.EndsOrder = endsOrder(err)
	return p
}

// endsOrder reports whether the next attempt should start a new order. An order survives network errors, the CA's own
// failures and rate limits. Any other refusal ends it, even one that might pass, such as a nonce that is still refused
// after maxNonceRetries: a needless new order is cheap, while a dead one would be retried in vain.
func endsOrder(err error) bool {
	if _, isInvalid := errors.AsType[*acme.OrderError](err); isInvalid {
		return true
	}
	refusal, isRefusal := errors.AsType[*acme.Error](err)
	if !isRefusal {
		return false
	}
	isClientError := refusal.StatusCode/100 == 4
	return isClientError && refusal.StatusCode != http.StatusTooManyRequests
}

// describe converts an error. In its reasons, "it" is the CA, as they are shown after the CA's name.
func describe(err error) *certs.Problem {
	if order, ok := errors.AsType[*acme.OrderError](err); ok {
		if order.Problem != nil {
			return describeRefusal(order.Problem)
		}
		return &certs.Problem{Reason: "the order is " + order.Status}
	}
	if refusal, ok := errors.AsType[*acme.Error](err); ok {
		return describeRefusal(refusal)
	}
	if request, ok := errors.AsType[*url.Error](err); ok {
		return &certs.Problem{Reason: "it can't be reached: " + request.Err.Error()}
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		return &certs.Problem{Reason: "it doesn't answer like a CA; is this the URL of its ACME directory?"}
	}
	return &certs.Problem{Reason: err.Error()}
}

// describeRefusal converts an error that the CA has sent (RFC 8555, section 6.7), and keeps its words.
func describeRefusal(refusal *acme.Error) *certs.Problem {
	reason := cmp.Or(refusal.Detail, strings.TrimSpace(strconv.Itoa(refusal.StatusCode)+" "+refusal.ProblemType))
	for _, s := range refusal.Subproblems {
		reason += "; " + s.Detail
	}
	// A type looks like "urn:ietf:params:acme:error:rateLimited".
	kind := refusal.ProblemType[strings.LastIndex(refusal.ProblemType, ":")+1:]
	pause := retryAfter(refusal.Header.Get("Retry-After"))
	if pause == 0 && strings.EqualFold(kind, "rateLimited") {
		pause = rateLimitPause
	}
	return &certs.Problem{Reason: reason, RetryAfter: pause, NoAccount: kind == "accountDoesNotExist"}
}

// retryAfter returns the value of the header field Retry-After, seconds or a date, as a duration; 0 without one.
func retryAfter(value string) time.Duration {
	if seconds, err := strconv.Atoi(value); err == nil {
		return max(time.Duration(seconds)*time.Second, 0)
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(time.Until(at), 0)
	}
	return 0
}
