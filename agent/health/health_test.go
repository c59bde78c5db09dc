package health

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestRun(t *testing.T) {
	check := &api.HealthCheck{
		Interval: durationpb.New(10 * time.Second), Timeout: durationpb.New(time.Second),
		Retries: 2, StartPeriod: durationpb.New(5 * time.Second),
	}
	type seen struct {
		after time.Duration
		Result
	}
	run := func(t *testing.T, wellFrom, illFrom, end time.Duration) (got []seen) {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), end)
			defer cancel()
			_ = runPlain(ctx, check, func(context.Context) error {
				if d := time.Since(start); d >= wellFrom && d < illFrom {
					return nil
				}
				return errors.New("ill")
			}, func(r Result) { got = append(got, seen{time.Since(start), r}) })
		})
		return got
	}
	t.Run("ready soon", func(t *testing.T) {
		for _, start := range []time.Duration{time.Millisecond, 250 * time.Millisecond, 3200 * time.Millisecond} {
			got := run(t, start, time.Hour, time.Minute)
			if n := len(got); n != 2 || !got[1].Healthy || got[1].after > start+max(start/8, 5*time.Millisecond) {
				t.Errorf("after a start of %s: got %v", start, got)
			}
		}
	})
	t.Run("costly probes leave the task its time", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
			defer cancel()
			asked := 0
			_ = runPlain(ctx, check, func(context.Context) error {
				asked++
				<-time.After(200 * time.Millisecond)
				return errors.New("ill")
			}, func(Result) {})
			if asked > 11 {
				t.Errorf("asked %d times", asked)
			}
		})
	})
	t.Run("asked often until the first success", func(t *testing.T) {
		slow := &api.HealthCheck{StartInterval: durationpb.New(time.Second)} // and an interval of 30 s
		synctest.Test(t, func(t *testing.T) {
			start, asked, last := time.Now(), 0, time.Duration(0)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			_ = runPlain(ctx, slow, func(context.Context) error {
				asked++
				now := time.Since(start)
				if pause := now - last; now < 5*time.Minute && pause > time.Second {
					t.Errorf("after %s, it paused for %s", now, pause)
				}
				last = now
				return errors.New("ill")
			}, func(Result) {})
			if asked > 360 { // it isn't asked every second for ever
				t.Errorf("asked %d times", asked)
			}
		})
	})
	t.Run("failures while starting don't count", func(t *testing.T) {
		got := run(t, time.Hour, time.Hour, 5*time.Second)
		if len(got) != 1 || got[0].Failures != 0 || got[0].Healthy || got[0].Error != "ill" {
			t.Fatalf("got %v", got)
		}
	})
	t.Run("never well", func(t *testing.T) {
		got := run(t, time.Hour, time.Hour, time.Minute)
		last := got[len(got)-1]
		if !Unhealthy(check, last.Result) || got[2].Failures != 2 || got[2].after < 15*time.Second {
			t.Fatalf("got %v", got)
		}
	})
	t.Run("well until retries failures", func(t *testing.T) {
		got := run(t, 0, 15*time.Second, 31*time.Second)
		if len(got) != 3 || !got[1].Healthy || got[1].Failures != 1 ||
			got[2].Healthy || got[2].after != 30*time.Second {
			t.Fatalf("got %v", got)
		}
	})
	t.Run("not probed", func(t *testing.T) { // a restart of the runtime makes no task unhealthy
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var got []Result
			asked := 0
			_ = runPlain(ctx, check, func(context.Context) error {
				if asked++; asked == 1 {
					return nil
				}
				return fmt.Errorf("true: %w: Docker does not answer", ErrNotProbed)
			}, func(r Result) { got = append(got, r) })
			if len(got) != 1 || !got[0].Healthy || asked < 5 {
				t.Fatalf("after %d probes: %v", asked, got)
			}
		})
	})
	t.Run("timeout", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			var got Result
			hang := func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			}
			_ = runPlain(ctx, check, hang, func(r Result) { got = r })
			if got.Error != "no answer within 1s" {
				t.Fatalf("got %+v", got)
			}
		})
	})
}

func TestProbe(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/ping" {
			http.Error(w, "not here", http.StatusNotFound)
		}
	}))
	u, _ := url.Parse(s.URL)
	port, _ := strconv.Atoi(u.Port())
	target := Target{
		Address: u.Hostname(),
		Exec:    func(context.Context, []string) (int, string, error) { return 3, "no\nmore", nil },
	}
	probe := func(c *api.HealthCheck) string {
		c.Port = uint32(port)
		if err := errorOf(t.Context(), c, target); err != nil {
			return err.Error()
		}
		return ""
	}
	if got := probe(&api.HealthCheck{Type: "http", HttpPath: "/ping"}); got != "" {
		t.Error(got)
	}
	if got := probe(&api.HealthCheck{Type: "tcp"}); got != "" {
		t.Error(got)
	}
	got := probe(&api.HealthCheck{Type: "http", HttpPath: "/x"})
	if !strings.HasSuffix(got, "/x: 404 Not Found: not here") {
		t.Error(got)
	}
	if got := probe(&api.HealthCheck{Type: "http", HttpPath: "/x", HttpStatus: 404}); got != "" {
		t.Error(got)
	}
	if got := probe(&api.HealthCheck{Type: "cmd", Command: []string{"is", "well"}}); got != "is well: exit 3: no" {
		t.Error(got)
	}
	s.Close()
	want := "GET " + s.URL + "/ping: connection refused"
	if got := probe(&api.HealthCheck{Type: "http", HttpPath: "/ping"}); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Django answers 400 to a host name that isn't in ALLOWED_HOSTS, and a task's address rarely is.
func TestProbeSendsHeaders(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Host != "shop.test" || r.Header.Get("X-Forwarded-Proto") != "https" || r.UserAgent() != "mine" {
			w.WriteHeader(http.StatusBadRequest)
		}
	}))
	defer s.Close()
	u, _ := url.Parse(s.URL)
	port, _ := strconv.Atoi(u.Port())
	c := &api.HealthCheck{Type: "http", HttpPath: "/", Port: uint32(port)}
	if errorOf(t.Context(), c, Target{Address: u.Hostname()}) == nil {
		t.Error("healthy without the headers")
	}
	c.HttpHeaders = map[string]string{"host": "shop.test", "X-Forwarded-Proto": "https", "user-agent": "mine"}
	if err := errorOf(t.Context(), c, Target{Address: u.Hostname()}); err != nil {
		t.Error(err)
	}
}

func TestProbeAcceptsSeveralStatuses(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, _ := strconv.Atoi(strings.TrimPrefix(r.URL.Path, "/"))
		w.Header().Set("Location", "/wp-admin/install.php?token=hidden")
		w.WriteHeader(status)
	}))
	defer s.Close()
	at := netip.MustParseAddrPort(s.Listener.Addr().String())
	probe := func(status int, accepted ...int) error {
		c := &api.HealthCheck{Type: api.HealthHTTP, Port: uint32(at.Port()), HttpPath: strconv.Itoa(status)}
		c.SetStatuses(accepted)
		return errorOf(t.Context(), c, Target{Address: at.Addr().String()})
	}
	accepted := []int{200, 301, 302, 303, 401}
	for _, status := range []int{200, 201, 300, 301, 302, 303, 304, 400, 401, 402, 500} {
		require.Equal(t, slices.Contains(accepted, status), probe(status, accepted...) == nil, status)
	}
	require.EqualError(t, probe(302, 200), "GET "+s.URL+"/302: 302 Found: it redirects to /wp-admin/install.php…; "+
		"check another path, or accept redirects with status = range(200, 400)")
}

func TestAFailedProbeQuotesTheTitleOfAPage(t *testing.T) {
	for body, want := range map[string]string{
		"no database\nmore": "no database",
		"<!DOCTYPE html>\n<html>\n<head>\n<title>\nDatabase Error\n</title>": "a page with the title Database Error",
		"<html><title>" + strings.Repeat("long ", 200) + "</title>":          "an HTML page",
	} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, body, http.StatusInternalServerError)
		}))
		defer s.Close()
		at := netip.MustParseAddrPort(s.Listener.Addr().String())
		c := &api.HealthCheck{Type: api.HealthHTTP, Port: uint32(at.Port()), HttpPath: "/"}
		err := errorOf(t.Context(), c, Target{Address: at.Addr().String()})
		require.EqualError(t, err, "GET "+s.URL+"/: 500 Internal Server Error: "+want)
	}
}

func TestATimeoutIsToldFromAFailure(t *testing.T) {
	for _, kind := range []string{api.HealthHTTP, api.HealthTCP, api.HealthCmd} {
		synctest.Test(t, func(t *testing.T) {
			// The probes pass (+), time out (t) or are refused (r). After those above an s, the task is slow.
			const (
				probes = "+tttrttt+t"
				want   = "-sss--ss-s"
			)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var last Result
			var got string
			fail := func(ctx context.Context) error {
				if probes[len(got)-1] == 'r' {
					return syscall.ECONNREFUSED
				}
				<-ctx.Done()
				return os.ErrDeadlineExceeded // as the poller may say, instead of the context
			}
			target := Target{
				Address: "task.test",
				Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
					if kind == api.HealthHTTP && probes[len(got)-1] == 't' {
						silent, _ := net.Pipe()
						return silent, nil
					}
					return nil, fail(ctx)
				},
				Exec: func(ctx context.Context, _ []string) (int, string, error) {
					return -1, "", errors.New(fail(ctx).Error())
				},
			}
			check := &api.HealthCheck{Type: kind, Command: []string{"ping"}, Retries: 2}
			_ = runPlain(ctx, check, func(ctx context.Context) error {
				if got += map[bool]string{true: "s", false: "-"}[last.Slow]; len(got) > len(probes) {
					cancel()
				} else if probes[len(got)-1] != '+' {
					return errorOf(ctx, check, target)
				}
				return nil
			}, func(r Result) { last = r })
			require.Equal(t, want, got[1:], kind)
		})
	}
}

// runPlain is Run with a probe that gives no warnings.
func runPlain(ctx context.Context, c *api.HealthCheck, probe func(context.Context) error, report func(Result)) error {
	return Run(ctx, c, func(ctx context.Context) (Warning, error) { return Warning{}, probe(ctx) }, report)
}

func errorOf(ctx context.Context, c *api.HealthCheck, t Target) error {
	_, err := Probe(ctx, c, t)
	return err
}
