package docker

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"oras.land/oras-go/v2/registry/remote/retry"
)

const (
	// maxRetries and maxRetryTime tell a registry's momentary failure from one that lasts.
	maxRetries   = 3
	maxRetryTime = 5 * time.Second
	// lastAttemptTime is what a lookup keeps of its time for the last attempt. That way, it fails with the registry's
	// response, and not with a timeout.
	lastAttemptTime = time.Second
)

// withRetries returns a transport for one lookup, which repeats requests after a momentary 408, 429 or 5xx.
func withRetries(ctx context.Context, base http.RoundTripper) http.RoundTripper {
	allowed := maxRetryTime
	if deadline, ok := ctx.Deadline(); ok {
		allowed = min(allowed, time.Until(deadline)-lastAttemptTime)
	}
	policy := retryPolicy{until: time.Now().Add(allowed)}
	return &retry.Transport{Base: base, Policy: func() retry.Policy { return policy }}
}

// retryPolicy gives up at once if a registry asks for a longer wait than there is time for. The policy of oras would
// shorten the wait instead, and ask again too early.
type retryPolicy struct {
	until time.Time // no retry begins later
}

// Retry implements retry.Policy.
func (p retryPolicy) Retry(attempt int, response *http.Response, err error) (time.Duration, error) {
	const giveUp = -1
	if err != nil {
		return giveUp, nil // the next endpoint or Docker may be able to connect
	}
	isMomentary, _ := retry.DefaultPredicate(response, nil) // it only returns the error that it gets
	if !isMomentary || attempt >= maxRetries {
		return giveUp, nil
	}
	now := time.Now()
	requested, _ := requestedWait(response.Header.Get("Retry-After"), now)
	wait := max(requested, retry.DefaultBackoff(attempt, nil))
	if now.Add(wait).After(p.until) {
		return giveUp, nil
	}
	return wait, nil
}

// requestedWait reads a Retry-After header, which has seconds or a date (RFC 9110, section 10.2.3).
func requestedWait(header string, now time.Time) (wait time.Duration, isValid bool) {
	if seconds, err := strconv.ParseUint(header, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second, true
	}
	if date, err := http.ParseTime(header); err == nil {
		return date.Sub(now), true
	}
	return 0, false
}
