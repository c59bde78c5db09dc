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

// rateLimited is the pause after a rate limit if the CA names none.
const rateLimited = time.Hour

// problem returns an error of a CA, or of the way there, as a *certs.Problem; nil for nil.
func problem(err error) error {
	if err == nil {
		return nil
	}
	return describe(err)
}

// over is problem for a step of an order. After the CA has refused a step for another reason than its load, the order
// can't be completed any more.
func over(err error) error {
	if err == nil {
		return nil
	}
	p := describe(err)
	var refused *acme.Error
	var invalid *acme.OrderError
	p.Over = errors.As(err, &invalid) || errors.As(err, &refused) && refused.StatusCode/100 == 4 &&
		refused.StatusCode != http.StatusTooManyRequests
	return p
}

func describe(err error) *certs.Problem {
	p := &certs.Problem{Reason: err.Error()}
	if invalid, ok := errors.AsType[*acme.OrderError](err); ok {
		p.Reason = "the order is " + invalid.Status
		if invalid.Problem != nil {
			err = invalid.Problem
		}
	}
	var said *acme.Error
	var request *url.Error
	var syntax *json.SyntaxError
	switch {
	case errors.As(err, &said):
		p.Reason = cmp.Or(said.Detail, strings.TrimSpace(strconv.Itoa(said.StatusCode)+" "+said.ProblemType))
		for _, s := range said.Subproblems {
			p.Reason += "; " + s.Detail
		}
		kind := said.ProblemType[strings.LastIndex(said.ProblemType, ":")+1:]
		p.RetryAfter = retryAfter(said.Header.Get("Retry-After"))
		if strings.EqualFold(kind, "rateLimited") && p.RetryAfter == 0 {
			p.RetryAfter = rateLimited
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
