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

// orderProblem is problem for a step of an order. After the CA has refused a step for another reason than its load, the
// order can't be completed any more.
func orderProblem(err error) error {
	if err == nil {
		return nil
	}
	p := describe(err)
	p.EndsOrder = endsOrder(err)
	return p
}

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
	p := &certs.Problem{Reason: err.Error()}
	if invalid, ok := errors.AsType[*acme.OrderError](err); ok {
		p.Reason = "the order is " + invalid.Status
		if invalid.Problem != nil {
			err = invalid.Problem // the CA's own words, which the switch below prefers
		}
	}
	var refusal *acme.Error
	var request *url.Error
	var syntax *json.SyntaxError
	switch {
	case errors.As(err, &refusal):
		p.Reason = cmp.Or(refusal.Detail, strings.TrimSpace(strconv.Itoa(refusal.StatusCode)+" "+refusal.ProblemType))
		for _, s := range refusal.Subproblems {
			p.Reason += "; " + s.Detail
		}
		// A type looks like "urn:ietf:params:acme:error:rateLimited".
		kind := refusal.ProblemType[strings.LastIndex(refusal.ProblemType, ":")+1:]
		p.RetryAfter = retryAfter(refusal.Header.Get("Retry-After"))
		if strings.EqualFold(kind, "rateLimited") && p.RetryAfter == 0 {
			p.RetryAfter = rateLimitPause
		}
		p.NoAccount = kind == "accountDoesNotExist"
	case errors.As(err, &request):
		p.Reason = "it can't be reached: " + request.Err.Error()
	case errors.As(err, &syntax):
		p.Reason = "it doesn't answer like a CA; is this the URL of its ACME directory?"
	}
	return p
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
