package probe

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"orch/engine/api"
)

// maxBody limits how much of a response is read, in bytes.
const maxBody = 1 << 20

// directTransport needs a timeout of its own, because net/http goes on with a handshake after its request has ended.
var directTransport = &http.Transport{DisableKeepAlives: true, Proxy: nil, TLSHandshakeTimeout: time.Minute}

// httpResponse is a response whose body has not been read yet.
type httpResponse struct {
	*http.Response
	summary string // "GET http://x/y: 200 OK"
}

// parseURL parses a probe's URL. The error doesn't quote it, as an invalid URL can't be stripped of
// its password.
func parseURL(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	switch {
	case raw == "":
		return nil, errors.New("it has no url")
	case err != nil:
		return nil, errors.New("its url cannot be read")
	case (u.Scheme != "http" && u.Scheme != "https") || u.Host == "":
		return nil, errors.New("its url does not begin with http:// or https:// and a host")
	}
	return u, nil
}

// redacted returns the part of a URL that may appear in a reason: no user, password or query.
func redacted(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}

// get sends a GET request. The caller must close the body.
func (a *Asker) get(ctx context.Context, u *url.URL) (*httpResponse, error) {
	client := http.Client{Transport: directTransport}
	if a.Client != nil {
		client = *a.Client
	}
	// Redirects aren't followed: Asker.Allow has only seen the probe's own URL.
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	summary := "GET " + redacted(u)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, errors.New(summary + ": its url is invalid")
	}
	req.Header.Set("User-Agent", "orch-probe")
	res, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", summary, rootCause(ctx, err))
	}
	return &httpResponse{res, summary + ": " + res.Status}, nil
}

// rootCause returns the innermost part of a network error, without the URL.
func rootCause(ctx context.Context, err error) error {
	if urlErr, ok := errors.AsType[*url.Error](err); ok { // holds the URL
		err = urlErr.Err
	}
	var errno syscall.Errno
	var lookup *net.DNSError
	switch {
	case ctx.Err() != nil:
		return whyEnded(ctx)
	case errors.As(err, &errno):
		return errno
	case errors.As(err, &lookup):
		return errors.New(lookup.Err) // "no such host"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the connection ended before the answer did")
	case strings.Contains(err.Error(), "Location header"):
		// net/http's error quotes the header, which may contain a token
		return errors.New("it redirects to an address that cannot be read")
	}
	return err
}

// unexpected returns the error for an unwanted response, with the target of its redirect or the first
// line of its body. want continues the summary, as in ", want 200".
func (p *httpResponse) unexpected(want string, body []byte) error {
	text := p.summary + want
	if to, err := p.Location(); err == nil {
		return errors.New(text + ": it redirects to " + redacted(to) + ", which is not followed")
	}
	return errors.New(withDetail(text, firstLine(string(body))))
}

// query sends a GET request with params to path of the probe's server and decodes the JSON response
// into into, also if its status is an error.
func (a *Asker) query(
	ctx context.Context, p *api.Probe, path string, params url.Values, into any,
) (*httpResponse, error) {
	u, err := parseURL(p.Url)
	if err != nil {
		return nil, err
	}
	u = u.JoinPath(path)
	all := u.Query()
	maps.Copy(all, params)
	u.RawQuery = all.Encode()
	response, err := a.get(ctx, u)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBody+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", response.summary, rootCause(ctx, err))
	case len(body) > maxBody:
		return nil, errors.New(response.summary + ", but longer than 1 MiB: ask for less")
	// Databases explain their errors in JSON too, so the caller checks the status.
	case json.Unmarshal(body, into) == nil:
		return response, nil
	case response.StatusCode == http.StatusOK:
		return nil, response.unexpected(", but not the answer of such a database", body)
	}
	return nil, response.unexpected("", body)
}
