package probe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// Defaults of traffic probes: the window, and the minimum number of requests for a result.
const (
	DefaultWindow = 30 * time.Second
	defaultLeast  = 1
)

// percentiles maps a probe's queries to fractions.
var percentiles = map[string]float64{"p50": 0.50, "p90": 0.90, "p99": 0.99}

// judgeTraffic checks the traffic to a version, from all nodes' ingress.
func (a *Asker) judgeTraffic(ctx context.Context, request rollout.ProbeOf) (string, error) {
	p := request.Probe
	if !hasBounds(p) {
		return "", errNoBounds
	}
	count, window, err := a.trafficOf(ctx, request)
	if err != nil {
		return "", err
	}
	if isTooFew(p, count) {
		return "", fmt.Errorf("%d requests in %s are too few to judge: at least %d are needed%s",
			count.Requests, window, max(p.Least, defaultLeast), unmirroredText(count))
	}
	value, err := measure(p, count)
	if err != nil {
		return "", err
	}
	measured := fmt.Sprintf("%s %s of %d requests in %s%s",
		p.Query, formatNumber(value), count.Requests, window, unmirroredText(count))
	if !isWithinBounds(p, value) {
		return "", fmt.Errorf("%s, want it %s", measured, boundsText(p))
	}
	return measured + ", " + boundsText(p), nil
}

// trafficOf returns the traffic within the probe's window, and that window. Probe.Stable selects the previous
// version.
func (a *Asker) trafficOf(ctx context.Context, request rollout.ProbeOf) (*api.TrafficCount, time.Duration, error) {
	if a.Traffic == nil {
		return nil, 0, errors.New("traffic is not counted here")
	}
	window := request.Probe.Window.AsDuration()
	if window <= 0 {
		window = DefaultWindow
	}
	count, err := a.Traffic(ctx, request.Service, request.Probe.Stable, window)
	return count, window, err
}

// trafficOfBoth returns the traffic to the previous and to the new version of a service within a window.
func (a *Asker) trafficOfBoth(
	ctx context.Context, service string, window time.Duration,
) (toOld, toNew *api.TrafficCount, err error) {
	if a.Traffic == nil {
		return nil, nil, errors.New("traffic is not counted here")
	}
	const previousVersion, newVersion = true, false
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() (err error) {
		toOld, err = a.Traffic(ctx, service, previousVersion, window)
		return err
	})
	both.Go(func() (err error) {
		toNew, err = a.Traffic(ctx, service, newVersion, window)
		return err
	})
	err = both.Wait()
	return toOld, toNew, err
}

// isTooFew reports whether there are too few requests to measure a rate or a latency. For the number of requests
// itself, even 0 is a result.
func isTooFew(p *api.Probe, count *api.TrafficCount) bool {
	return count.Requests < max(uint64(p.Least), defaultLeast) && p.Query != api.TrafficRequests
}

// measure returns the probe's metric of some traffic. Callers have ruled out isTooFew, so a rate has requests.
func measure(p *api.Probe, count *api.TrafficCount) (float64, error) {
	switch q, ok := percentiles[p.Query]; {
	case ok:
		return percentile(count.Latency, q).Seconds(), nil
	case p.Query == api.TrafficErrorRate:
		return float64(count.Failures) / float64(count.Requests), nil
	case p.Query == api.TrafficRequests:
		return float64(count.Requests), nil
	}
	return 0, fmt.Errorf("traffic has no %q", p.Query)
}

// unmirroredText returns how many requests were not mirrored, and why, as the end of a sentence. It is "" if all were.
func unmirroredText(count *api.TrafficCount) string {
	text := ""
	if n := count.GetDropped(); n > 0 {
		text += fmt.Sprintf("; %d more were not copied, as too many copies were unanswered", n)
	}
	if n := count.GetTooLarge(); n > 0 {
		text += fmt.Sprintf("; %d more were not copied, as their body is too large", n)
	}
	return text
}

func formatNumber(v float64) string { return fmt.Sprintf("%.4g", v) }

// percentile returns the upper bound of the bucket that contains the fraction part of all
// latencies. See api.TrafficCount for the buckets.
func percentile(latency []uint64, part float64) time.Duration {
	if i := api.LatencyBucketAt(latency, part); i >= 0 {
		return api.LatencyBound(i)
	}
	return 0
}
