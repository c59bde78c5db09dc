package fetch

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"oras.land/oras-go/v2/registry/remote/retry"

	"orch/playbooks/packages"
)

// Failed requests are repeated after waits that double, as often as this.
const (
	retries   = 4
	firstWait = 250 * time.Millisecond
)

// requestTimeout is how long a request may take, with its retries and its response.
const requestTimeout = 10 * time.Minute

// httpClient returns a client that repeats requests after 429, 5xx and broken connections. transport may be nil.
func httpClient(transport http.RoundTripper) *http.Client {
	policy := &retry.GenericPolicy{
		Retryable: retry.DefaultPredicate, Backoff: retry.ExponentialBackoff(firstWait, 2, 0.1),
		MinWait: firstWait / 2, MaxWait: 10 * time.Second, MaxRetry: retries,
	}
	return &http.Client{
		Transport: &retry.Transport{Base: transport, Policy: func() retry.Policy { return policy }},
		Timeout:   requestTimeout,
		CheckRedirect: func(next *http.Request, before []*http.Request) error {
			if before[0].URL.Scheme == "https" && next.URL.Scheme != "https" {
				return fmt.Errorf("it redirects to %s, which isn't encrypted", next.URL.Redacted())
			}
			if len(before) > 10 {
				return errors.New("it redirects more than 10 times")
			}
			return nil
		},
	}
}

func (c *Client) archiveContent(ctx context.Context, address, version string) (packages.Content, error) {
	url := strings.ReplaceAll(address, packages.Placeholder, version)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := httpClient(c.Transport).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: %s%s", url, response.Status, afterRetries(response.StatusCode))
	}
	return packages.Unpack(response.Body, packages.MaybeWrapped)
}

// afterRetries completes an error if requests with this status were repeated.
func afterRetries(status int) string {
	if status == http.StatusTooManyRequests || status >= 500 {
		return fmt.Sprintf(", also after %d retries: try again later, or set a mirror with --mirror", retries)
	}
	return ""
}
