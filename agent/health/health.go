// Package health runs the health checks of tasks. Probe checks once; Run checks
// repeatedly and reports changes. Neither leaves goroutines behind.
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
	"time"

	"orch/engine/api"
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

// Probe checks a task once and returns nil if it is healthy. ctx is the timeout.
// Redirects are not followed.
func Probe(ctx context.Context, c *api.HealthCheck, t Target) error {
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
			return fmt.Errorf("tcp %s: %w", address, cause(err))
		}
		return conn.Close()
	case api.HealthNone:
		return nil
	case api.HealthCmd:
		if t.Exec == nil {
			return errors.New("the runtime can't run commands in a task")
		}
		exit, output, err := t.Exec(ctx, c.Command)
		if err != nil {
			if ctx.Err() != nil && !errors.Is(err, ErrNotProbed) {
				err = ctx.Err() // however the runtime words it
			}
			return fmt.Errorf("%s: %w", api.CheckCommand(c), cause(err))
		}
		if exit != 0 {
			return errors.New(strings.TrimSuffix(
				fmt.Sprintf("%s: exit %d: %s", api.CheckCommand(c), exit, firstLine(output)), ": "))
		}
		return nil
	}
	return fmt.Errorf("unknown health check type %q", c.Type)
}

func probeHTTP(ctx context.Context, client *http.Client, c *api.HealthCheck, where string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, where, nil)
	if err != nil {
		return err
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
		return fmt.Errorf("GET %s: %w", where, cause(err))
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(res.Body, 512))
	switch to := res.Header.Get("Location"); {
	case c.AcceptsStatus(res.StatusCode):
		return nil
	case res.StatusCode/100 == 3 && to != "":
		to, _, _ = strings.Cut(to, "?") // the query may have tokens
		return fmt.Errorf("GET %s: %s: it redirects to %s; check another path, or accept redirects with "+
			"status = range(200, 400)", where, res.Status, firstLine(to))
	}
	return fmt.Errorf("GET %s: %s: %s", where, res.Status, firstLine(string(body)))
}

var errTimeout = errors.New("no answer in time")

// cause returns the innermost cause of a network error, which reads best.
func cause(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) {
		return errTimeout
	}
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err
	}
	for _, sys := range []error{errRefused, errNoRoute, errReset} {
		if errors.Is(err, sys) {
			return sys
		}
	}
	return err
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	if len(line) > 200 {
		line = strings.ToValidUTF8(line[:200], "") + "…" // see task.Ellipsis
	}
	return line
}
