// Package health runs the health checks of tasks. Probe checks once; Run checks repeatedly and reports changes. Visit
// sends a rollout's request. None of them leaves goroutines behind.
package health

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// Defaults for the zero fields of a check, as in Docker.
const (
	DefaultInterval = 30 * time.Second
	DefaultTimeout  = 30 * time.Second
	DefaultRetries  = 3
)

// Target is how a task is reached.
type Target struct {
	Address string // "172.18.0.2"
	// Exec runs a command in the task and returns its exit code and output.
	Exec func(ctx context.Context, argv []string) (exit int, output string, err error)
	// Dial, if set, opens the connections of TCP and HTTP checks.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

var client = &http.Client{
	Transport:     &http.Transport{DisableKeepAlives: true, Proxy: nil},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// Probe checks a task once and returns no error if it is healthy, with the warning that it has given, if any.
// ctx is the timeout. Redirects are not followed.
func Probe(ctx context.Context, c *api.HealthCheck, t Target) (Warning, error) {
	address := net.JoinHostPort(t.Address, strconv.Itoa(int(c.Port)))
	switch c.Type {
	case api.HealthHTTP:
		via := *client
		if t.Dial != nil {
			via.Transport = &http.Transport{DisableKeepAlives: true, DialContext: t.Dial}
		}
		return probeHTTP(ctx, &via, c, "http://"+address+"/"+strings.TrimPrefix(c.HttpPath, "/"))
	case api.HealthTCP:
		if t.Dial == nil {
			t.Dial = new(net.Dialer).DialContext
		}
		conn, err := t.Dial(ctx, "tcp", address)
		if err != nil {
			return Warning{}, fmt.Errorf("tcp %s: %w", address, cause(err))
		}
		return Warning{}, conn.Close()
	case api.HealthNone:
		return Warning{}, nil
	case api.HealthCmd:
		return probeCommand(ctx, c, t)
	}
	return Warning{}, fmt.Errorf("unknown health check type %q", c.Type)
}

func probeCommand(ctx context.Context, c *api.HealthCheck, t Target) (Warning, error) {
	if t.Exec == nil {
		return Warning{}, errors.New("the runtime can't run commands in a task")
	}
	exit, output, err := t.Exec(ctx, c.Command)
	if err != nil {
		if ctx.Err() != nil && !errors.Is(err, ErrNotProbed) {
			err = ctx.Err() // it has timed out, whichever error the runtime returns for that
		}
		return Warning{}, fmt.Errorf("%s: %w", api.CheckCommand(c), cause(err))
	}
	if exit != 0 {
		return Warning{}, errors.New(strings.TrimSuffix(
			fmt.Sprintf("%s: exit %d: %s", api.CheckCommand(c), exit, firstLine(output)), ": "))
	}
	return warningIn(output), nil
}

func probeHTTP(ctx context.Context, client *http.Client, c *api.HealthCheck, where string) (Warning, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, where, nil)
	if err != nil {
		return Warning{}, err
	}
	req.Header.Set("User-Agent", "orch-health")
	for name, value := range c.HttpHeaders {
		if strings.EqualFold(name, "host") {
			req.Host = value // net/http ignores it among the headers
		} else {
			req.Header.Set(name, value)
		}
	}
	res, err := client.Do(req)
	if err != nil {
		return Warning{}, fmt.Errorf("GET %s: %w", where, cause(err))
	}
	defer res.Body.Close()
	body := readStart(res.Body)
	switch to := res.Header.Get("Location"); {
	case c.AcceptsStatus(res.StatusCode):
		return warningIn(body), nil
	case res.StatusCode/100 == 3 && to != "":
		if address, _, hasQuery := strings.Cut(to, "?"); hasQuery { // the query may have tokens
			to = address + ellipsis
		}
		return Warning{}, fmt.Errorf("GET %s: %s: it redirects to %s; check another path, or accept redirects "+
			"with status = range(200, 400)", where, res.Status, firstLine(to))
	}
	if htmlStart.MatchString(body) {
		return Warning{}, fmt.Errorf("GET %s: %s: %s", where, res.Status, describePage(body))
	}
	return Warning{}, fmt.Errorf("GET %s: %s: %s", where, res.Status, firstLine(body))
}

var (
	htmlStart = lazyregexp.New(`(?i)^\s*<(!doctype html|html)`)
	htmlTitle = lazyregexp.New(`(?is)<title[^>]*>(.*?)</title>`)
)

// describePage says what the start of an HTML page is about. Its first line is the same for all pages.
func describePage(start string) string {
	match := htmlTitle.FindStringSubmatch(start)
	if match == nil || firstLine(match[1]) == "" {
		return "an HTML page"
	}
	return "a page with the title " + firstLine(match[1])
}

// ellipsis marks each cut in a task's text, so that the part of a secret before it is concealed. See task.Ellipsis.
const ellipsis = "…"

// readStart returns the start of a response's body. Only the status decides a check, so a failed read is no error.
func readStart(body io.Reader) string {
	const size = 512 // bytes, which is enough for the two lines of a warning
	start, err := io.ReadAll(io.LimitReader(body, size+1))
	if len(start) > size {
		return string(start[:size]) + ellipsis
	}
	if err != nil {
		return string(start) + ellipsis
	}
	return string(start)
}

var errTimeout = errors.New("no answer in time")

// cause returns the innermost cause of a network error, which reads best.
func cause(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return errTimeout
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	for _, sys := range []error{syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ECONNRESET} {
		if errors.Is(err, sys) {
			return sys
		}
	}
	return err
}

// maxLine is how many bytes are kept of a line of a probe's output.
const maxLine = 240

func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	if len(line) > maxLine {
		line = line[:maxLine] + ellipsis
	}
	return strings.ToValidUTF8(line, "")
}

// Warning is a problem that a task reports although it passes its check. The zero value means none.
type Warning struct{ Text, Advice string }

// warningIn reads the output of a probe that has passed.
func warningIn(output string) Warning {
	rest, found := strings.CutPrefix(output, "orch-warning: ")
	if !found {
		return Warning{}
	}
	text, advice, _ := strings.Cut(rest, "\n")
	return Warning{firstLine(text), firstLine(advice)}
}
