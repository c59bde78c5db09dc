// Package probe checks whether a rollout may continue, and measures numbers for scaling policies. It
// asks a URL, Prometheus, InfluxDB, a command in a task or the cluster's own ingress. Each call probes
// once; the caller decides when, how often and what follows. The package keeps no state between calls
// and starts no goroutine that outlives one. Calls may be concurrent.
//
// Reasons become part of the replicated log and are shown to operators. So a reason is one short line,
// and a URL in it has neither user and password nor the query, which may contain tokens.
package probe

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// Default timeouts of probes.
const (
	DefaultTimeout     = 5 * time.Second
	DefaultExecTimeout = 10 * time.Second
)

// Asker runs probes. Its zero value supports the types http, metric and influx.
type Asker struct {
	// Client sends HTTP requests. Redirects are never followed, whatever its CheckRedirect. nil: a
	// client without a proxy that keeps no connections.
	Client *http.Client
	// Exec runs a command in a task, given by id. It must return by ctx's deadline, which is always
	// set, so the command itself should have a little less time. An error means that the command did
	// not run to its end. nil: exec probes are bad.
	Exec func(ctx context.Context, task string, command []string) (exitCode int32, output string, err error)
	// Traffic returns the traffic from all nodes' ingress, during the window that ends now, to the
	// version that a service is updated to, or to the previous one. nil: traffic probes are bad.
	Traffic func(ctx context.Context, service string, before bool, window time.Duration) (*api.TrafficCount, error)
	// Requests returns what each node has counted for a query, and the ids of the nodes that haven't answered. nil:
	// probes of type count are bad.
	Requests func(context.Context, *api.TrafficQuery) (counts []*api.TrafficCount, silent []string, err error)
	// Address returns the host:port at which the engine reaches a port of a service. nil: probes of a service's own
	// address are bad.
	Address func(ctx context.Context, service string, port uint32) (string, error)
	// Node asks a node, given by id. nil: probes of the types visit and room learn nothing.
	Node func(ctx context.Context, node string, ask *api.Ask) (*api.Answer, error)
	// Allow returns an error if the probes of a service may not request a URL, as it is written. nil: they may.
	Allow func(service, url string) error
}

// Ask runs request.Probe once, within its timeout. The sample is never nil, and has a reason or numbers.
// It is bad if there is no result for whatever cause, also if ctx ends: whoever cancels ctx should ignore it.
func (a *Asker) Ask(ctx context.Context, request rollout.ProbeOf) *api.Sample {
	ctx, cancel := withTimeout(ctx, request.Probe)
	defer cancel()
	switch request.Probe.GetType() {
	case api.ProbeCount:
		return a.sampleCounts(ctx, request)
	case api.ProbeVisit:
		return a.sampleVisit(ctx, request)
	case api.ProbeRoom:
		return a.sampleMemory(ctx, request)
	default:
		return a.sampleVerdict(ctx, request)
	}
}

// sampleVerdict returns the sample of a probe that either passes or fails.
func (a *Asker) sampleVerdict(ctx context.Context, request rollout.ProbeOf) *api.Sample {
	reason, bad := a.ask(ctx, request)
	if bad != nil {
		reason = bad.Error()
	}
	return &api.Sample{At: timestamppb.Now(), Ok: bad == nil, Reason: oneLine(reason, maxReason)}
}

// ask returns the reason for a good result, or an error with the reason for a bad or missing one.
func (a *Asker) ask(ctx context.Context, request rollout.ProbeOf) (good string, bad error) {
	p, err := a.checkAndResolve(ctx, request)
	if err != nil {
		return "", err
	}
	switch p.GetType() {
	case api.ProbeHTTP:
		response, err := a.getWithStatus(ctx, p)
		if err != nil {
			return "", err
		}
		response.Body.Close()
		return response.summary, nil
	case api.ProbeMetric:
		return judgeQuery(ctx, p, a.queryPrometheus)
	case api.ProbeInflux:
		return judgeQuery(ctx, p, a.queryInflux)
	case api.ProbeExec:
		summary, line, err := a.exec(ctx, p, request.Tasks)
		return withDetail(summary, line), err
	case api.ProbeTraffic:
		return a.judgeTraffic(ctx, request)
	case api.ProbeCompare:
		return a.compare(ctx, request)
	default:
		return "", fmt.Errorf("there is no probe of type %q", p.GetType())
	}
}

// checkAndResolve returns the probe as this engine has to run it, or an error if the service may not request its URL.
func (a *Asker) checkAndResolve(ctx context.Context, request rollout.ProbeOf) (*api.Probe, error) {
	if url := request.Probe.GetUrl(); url != "" && a.Allow != nil {
		if err := a.Allow(request.Service, url); err != nil {
			return nil, err
		}
	}
	return a.resolveServiceURLs(ctx, request)
}

func withTimeout(ctx context.Context, p *api.Probe) (context.Context, context.CancelFunc) {
	timeout := timeoutOf(p)
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer within %s", timeout))
}

// timeoutOf returns a probe's timeout or its type's default.
func timeoutOf(p *api.Probe) time.Duration {
	if d := p.GetTimeout().AsDuration(); d > 0 {
		return d
	}
	if p.GetType() == api.ProbeExec {
		return DefaultExecTimeout
	}
	return DefaultTimeout
}

// whyEnded returns why ctx ended.
func whyEnded(ctx context.Context) error {
	switch why := context.Cause(ctx); {
	case errors.Is(why, context.Canceled):
		return errors.New("the probe was canceled")
	case errors.Is(why, context.DeadlineExceeded): // the caller's
		return errors.New("no answer in time")
	default:
		return why
	}
}
