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

	"orch/engine/api"
)

// maxBody limits how much of a response is read, in bytes.
const maxBody = 1 << 20

var direct = &http.Transport{DisableKeepAlives: true, Proxy: nil}

// page is a response whose body has not been read yet.
type page struct {
	*http.Response
	said string // "GET http://x/y: 200 OK"
}

// address parses a probe's URL. The error doesn't quote it, as an invalid URL can't be stripped of
// its password.
func address(raw string) (*url.URL, error) {
	u, err := url.Parse(raw)
	switch {
	case raw == "":
		return nil, errors.New("it has no url")
	case err != nil:
		return nil, errors.New("its url cannot be read")
	case u.Scheme != "http" && u.Scheme != "https" || u.Host == "":
		return nil, errors.New("its url does not begin with http:// or https:// and a host")
	}
	return u, nil
}

// shown returns the part of a URL that may appear in a reason: no user, password or query.
func shown(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}

// get sends a GET request. The caller must close the body.
func (a *Asker) get(ctx context.Context, u *url.URL) (*page, error) {
	client := http.Client{Transport: direct}
	if a.Client != nil {
		client = *a.Client
	}
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	said := "GET " + shown(u)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, errors.New(said + ": its url is invalid")
	}
	req.Header.Set("User-Agent", "orch-probe")
	res, err := client.Do(req)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", said, plain(ctx, err))
	}
	return &page{res, said + ": " + res.Status}, nil
}

// plain returns the innermost part of a network error, without the URL.
func plain(ctx context.Context, err error) error {
	if around, ok := errors.AsType[*url.Error](err); ok { // holds the URL
		err = around.Err
	}
	var number syscall.Errno
	var lookup *net.DNSError
	switch {
	case ctx.Err() != nil:
		return cause(ctx)
	case errors.As(err, &number):
		return number
	case errors.As(err, &lookup):
		return errors.New(lookup.Err) // "no such host"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the connection ended before the answer did")
	case strings.Contains(err.Error(), "Location header"): // and quotes it
		return errors.New("it redirects to an address that cannot be read")
	}
	return err
}

// refused returns the error for an unwanted response, with the target of its redirect or the first
// line of its body.
func (p *page) refused(want string, body []byte) error {
	text := p.said + want
	if to, err := p.Location(); err == nil {
		return errors.New(text + ": it redirects to " + shown(to) + ", which is not followed")
	}
	return errors.New(withDetail(text, firstLine(string(body))))
}

// query sends a GET request with params to path of the probe's server and decodes the JSON response
// into into, also if its status is an error.
func (a *Asker) query(ctx context.Context, p *api.Probe, path string, params url.Values, into any) (*page, error) {
	u, err := address(p.Url)
	if err != nil {
		return nil, err
	}
	u = u.JoinPath(path)
	all := u.Query()
	maps.Copy(all, params)
	u.RawQuery = all.Encode()
	answer, err := a.get(ctx, u)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxBody+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", answer.said, plain(ctx, err))
	case len(body) > maxBody:
		return nil, errors.New(answer.said + ", but longer than 1 MiB: ask for less")
	case json.Unmarshal(body, into) == nil:
		return answer, nil
	case answer.StatusCode == http.StatusOK:
		return nil, answer.refused(", but not the answer of such a database", body)
	}
	return nil, answer.refused("", body)
}
