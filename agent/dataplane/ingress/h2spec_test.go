package ingress

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/summerwind/h2spec/config"
	"github.com/summerwind/h2spec/generic"
	"github.com/summerwind/h2spec/hpack"
	frames "github.com/summerwind/h2spec/http2"
	"github.com/summerwind/h2spec/spec"

	"orch/engine/api"
	"orch/internal/testneed"
)

// deviations are the cases of h2spec that fail, with the reason. All are choices of net/http.
var deviations = map[string]string{
	"http2/6.5.3/1": "a SETTINGS frame that has a setting twice ends the connection: no client needs that",
	// RFC 9113, section 8.1.1 allows that. h2spec only knows RFC 7540.
	"http2/8.1.2.2/1": "requests with connection-specific fields are answered with status 400, not with a reset",
	"http2/8.1.2.2/2": "requests with a TE field other than trailers are answered with status 400, not with a reset",
}

// withoutTLS are further deviations of ports without TLS.
var withoutTLS = map[string]string{
	"http2/3.5/2": "an invalid preface is an invalid request of HTTP/1, which the same port serves",
}

// HTTP/2 conforms to its standards (RFC 9113 and 7541) by TLS and without, whichever protocol the task speaks. h2spec
// has the cases.
func TestHTTP2Conforms(t *testing.T) {
	testneed.Time(t)
	p := start(t)
	answer := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_, _ = io.WriteString(w, "some cases need a body of several bytes")
	}
	_, two := task(t, "two", answer)
	old := httptest.NewServer(http.HandlerFunc(answer)) // speaks HTTP/1 only
	t.Cleanup(old.Close)
	one := &api.Target{TaskId: "s/one#1", Address: old.Listener.Addr().String()}
	certify(t, p, "localhost")
	var rows []*api.Route
	for _, target := range []*api.Target{one, two} {
		for _, protocol := range []string{api.ProtocolHTTP, api.ProtocolHTTPS} {
			rows = append(rows, ruled(free(t), protocol, &api.Rule{Host: "localhost", Path: "/"}, target))
		}
	}
	dialable(t, p, rows[0]) // it runs: the others listen when Publish returns
	p.Publish(rows)
	var cases sync.WaitGroup
	turn := make(chan struct{}, 16) // all at once, a busy machine would let the proxy's limits end some
	for _, r := range rows {
		way := r.Protocol + " to " + r.Targets[0].TaskId
		each := func(id string, c *spec.TestCase) {
			secure := r.Protocol == api.ProtocolHTTPS
			reason := deviations[id]
			if reason == "" && !secure {
				reason = withoutTLS[id]
			}
			settings := &config.Config{
				Host: "localhost", Port: int(r.Port), Path: "/", Timeout: time.Minute, MaxHeaderLen: 4000,
				TLS: secure, Insecure: true,
			}
			if reason != "" {
				settings.Timeout = time.Second // h2spec waits in vain
			}
			cases.Go(func() {
				turn <- struct{}{}
				defer func() { <-turn }()
				switch err := conforms(settings, c); {
				case reason == "" && err != nil:
					t.Errorf("%s: %s: %s: %s: %v", way, id, c.Desc, c.Requirement, err)
				case reason != "" && err == nil:
					t.Errorf("%s: %s passes: remove it from the deviations", way, id)
				}
			})
		}
		for _, g := range []*spec.TestGroup{generic.Spec(), frames.Spec(), hpack.Spec()} {
			eachCase(g, each)
		}
	}
	cases.Wait()
}

func eachCase(g *spec.TestGroup, do func(id string, c *spec.TestCase)) {
	for i, c := range append(g.Tests, g.StrictTests...) {
		do(g.ID()+"/"+strconv.Itoa(i+1), c)
	}
	for _, part := range g.Groups {
		eachCase(part, do)
	}
}

func conforms(settings *config.Config, c *spec.TestCase) error {
	conn, err := spec.Dial(settings)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := c.Run(settings, conn); !errors.Is(err, spec.ErrSkipped) {
		return err
	}
	return nil
}
