package probe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

// This probe compares two versions, and returns an error if the new one is worse than chance explains.
//
// For example, the new version fails 2 of 100 requests, and the previous version none of 100. Their confidence
// intervals overlap, so that may be chance, and the probe is good.

// confidence is the quantile of the normal distribution for intervals that contain the true value with a
// probability of 99 %.
const confidence = 2.576

// compare checks the traffic to the new version against the traffic to the previous one during the same time. A
// metric is bad if the new version's whole confidence interval is above the previous one's and the margin.
// For two intervals, that is stricter than a test of the difference at the same level (Schenker and
// Gentleman, "On Judging the Significance of Differences by Examining the Overlap Between Confidence
// Intervals", 2001). So equal versions fail it less than once in 100 times, which matters as a rollout
// compares them often.
func (a *Asker) compare(ctx context.Context, request rollout.ProbeOf) (string, error) {
	p := request.Probe
	if len(p.Margins) == 0 {
		return "", errors.New("it compares no metric")
	}
	window := p.Window.AsDuration()
	if window <= 0 {
		window = DefaultWindow
	}
	toOld, toNew, err := a.trafficOfBoth(ctx, request.Service, window)
	if err != nil {
		return "", err
	}
	// The version with fewer requests decides whether there are enough.
	fewerRequests, version := toNew.Requests, "new"
	if toOld.Requests < fewerRequests {
		fewerRequests, version = toOld.Requests, "previous"
	}
	var same, worse []string
	for _, metric := range slices.Sorted(maps.Keys(p.Margins)) {
		if needed := max(uint64(p.Least), minRequests(metric)); fewerRequests < needed {
			return "", fmt.Errorf("%d requests to the %s version in %s are too few to compare %s: "+
				"at least %d are needed%s", fewerRequests, version, window, metric, needed, unmirroredText(toNew))
		}
		text, isWorse, err := compareMetric(metric, toOld, toNew, p.Margins[metric])
		switch {
		case err != nil:
			return "", err
		case isWorse:
			worse = append(worse, text)
		default:
			same = append(same, text)
		}
	}
	basis := fmt.Sprintf("of %d and %d requests in %s%s",
		toNew.Requests, toOld.Requests, window, unmirroredText(toNew))
	if len(worse) > 0 {
		return "", fmt.Errorf("worse than the previous version: %s, %s", strings.Join(worse, ", "), basis)
	}
	return fmt.Sprintf("not worse than the previous version: %s, %s", strings.Join(same, ", "), basis), nil
}

// compareMetric returns a metric of both versions as text, and whether the new one is worse. For a latency, the margin
// is relative: 0.2 allows 20% more. For the error rate, it is absolute: 0.01 allows one more percentage point.
func compareMetric(
	metric string, toOld, toNew *api.TrafficCount, margin float64,
) (text string, worse bool, err error) {
	q, isPercentile := percentiles[metric]
	switch {
	case isPercentile:
		low, _ := latencyInterval(toNew, q)
		_, high := latencyInterval(toOld, q)
		worse = low.Seconds() > high.Seconds()*(1+margin)
		text = fmt.Sprintf("%s %s vs %s s", metric, formatNumber(percentile(toNew.Latency, q).Seconds()),
			formatNumber(percentile(toOld.Latency, q).Seconds()))
	case metric == api.TrafficErrorRate:
		low, _ := shareInterval(toNew.Failures, toNew.Requests)
		_, high := shareInterval(toOld.Failures, toOld.Requests)
		worse = low > high+margin
		text = fmt.Sprintf("%s %s vs %s", metric, formatNumber(float64(toNew.Failures)/float64(toNew.Requests)),
			formatNumber(float64(toOld.Failures)/float64(toOld.Requests)))
	default:
		return "", false, fmt.Errorf("traffic has no %q to compare", metric)
	}
	return text, worse, nil
}

// shareInterval returns Wilson's score interval for the probability of an event that was seen n times of
// all (Wilson, "Probable Inference, the Law of Succession, and Statistical Inference", 1927). Unlike the
// usual formula it holds for few or no events, too.
func shareInterval(n, all uint64) (low, high float64) {
	seen := float64(n) / float64(all)
	size := float64(all)
	square := confidence * confidence
	middle := seen + square/(2*size)
	half := confidence * math.Sqrt(seen*(1-seen)/size+square/(4*size*size))
	return (middle - half) / (1 + square/size), (middle + half) / (1 + square/size)
}

// latencyInterval returns the interval for the percentile q of all possible latencies, whatever their
// distribution: from one measured latency to another, whose ranks are as far from q as chance may shift
// it (Conover, "Practical Nonparametric Statistics", section 3.2). As latencies are counted in buckets, it
// starts at the lower bound of a bucket and ends at the upper bound of one.
func latencyInterval(count *api.TrafficCount, q float64) (low, high time.Duration) {
	shift := confidence * math.Sqrt(q*(1-q)/float64(count.Requests))
	if i := api.LatencyBucketAt(count.Latency, max(q-shift, 0)); i > 0 {
		low = api.LatencyBound(i - 1)
	}
	return low, api.LatencyBound(api.LatencyBucketAt(count.Latency, min(q+shift, 1)))
}

// minRequests returns how many requests a metric needs: with fewer, no measured latency is certain to be above
// a percentile.
func minRequests(metric string) uint64 {
	q, isPercentile := percentiles[metric]
	if !isPercentile {
		return 1
	}
	// This is the lowest number for which q+shift in latencyInterval stays below 1.
	return uint64(confidence*confidence*q/(1-q)) + 1
}
