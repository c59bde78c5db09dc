package symptom

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// If clients can't reach a node, as when a firewall drops their packets, no request fails there. They just stop. Many
// healthy services have pauses too, so that is only a symptom if the requests were steady, and have stopped abruptly.

const (
	// stopSamples is how many samples a stop has to last.
	stopSamples = int(45 * time.Second / Interval)
	// steadySamples is how many samples before it show the usual rate. At most maxLulls of them may be lulls.
	steadySamples = int(3 * time.Minute / Interval)
	maxLulls      = steadySamples / 10
	// minSteadyRate is the lowest usual rate, in requests a second. Fewer may all come from one visitor's browser.
	minSteadyRate = 0.8
	// historySamples is how many samples show whether a service is mostly idle.
	historySamples = int(time.Hour / Interval)
	// maxStopTime is how long a stop is reported. Its clients may have left for good.
	maxStopTime = time.Hour
	// After usualStops stops within stopRetention, the next is usual. That is long enough to learn of a daily batch.
	usualStops    = 2
	stopRetention = 50 * time.Hour
)

// arrivals has the number of requests in each of some samples, oldest first.
type arrivals []uint64

// rate returns the mean number of requests a second.
func (a arrivals) rate() float64 {
	var sum uint64
	for _, n := range a {
		sum += n
	}
	return float64(sum) / float64(len(a)) / Interval.Seconds()
}

// isLull reports whether a sample has at most a quarter of the requests that a usual rate brings.
func isLull(requests uint64, usualRate float64) bool {
	return float64(requests) <= usualRate*Interval.Seconds()/4
}

func (a arrivals) lulls(usualRate float64) (count int) {
	for _, n := range a {
		if isLull(n, usualRate) {
			count++
		}
	}
	return count
}

// pauses returns how often one or more lulls follow a sample that is none.
func (a arrivals) pauses(usualRate float64) (count int) {
	for i := 1; i < len(a); i++ {
		if isLull(a[i], usualRate) && !isLull(a[i-1], usualRate) {
			count++
		}
	}
	return count
}

func (a arrivals) last(n int) arrivals { return a[max(0, len(a)-n):] }

// stop is a time in which a service's requests stay away.
type stop struct {
	since     time.Time
	usualRate float64
	isTotal   bool // it has begun without any request
	isUsual   bool // the service has such stops, so it isn't reported
}

// flow follows how many requests reach a service. Unlike a share or a habit, it learns from samples without requests.
type flow struct {
	addresses []string // as in Sample
	history   arrivals
	stop      *stop       // nil while requests arrive
	stoppedAt []time.Time // the starts of the latest stops, oldest first
}

// add adds the requests between two samples, which could arrive at some addresses.
func (f *flow) add(requests uint64, addresses []string, now time.Time) {
	// If a port or a route is removed, or the service is stopped, its requests are meant to stop.
	hasLostAddress := slices.ContainsFunc(f.addresses, func(a string) bool { return !slices.Contains(addresses, a) })
	if hasLostAddress || len(addresses) == 0 {
		*f = flow{}
		return
	}
	f.addresses = addresses
	f.history = append(f.history, requests).last(historySamples)
	if f.stop == nil {
		f.lookForStop(now)
		return
	}
	haveReturned := f.history.last(2).lulls(f.stop.usualRate) == 0 // one sample may be a stray burst
	if haveReturned || now.Sub(f.stop.since) > maxStopTime {
		f.stop = nil
	}
}

// lookForStop begins a stop if the latest samples are one.
func (f *flow) lookForStop(now time.Time) {
	if len(f.history) < steadySamples+stopSamples {
		return
	}
	latest := f.history.last(stopSamples)
	earlier := f.history[:len(f.history)-stopSamples]
	if !hasStopped(latest, earlier) {
		return
	}
	f.stoppedAt = slices.DeleteFunc(f.stoppedAt, func(at time.Time) bool { return now.Sub(at) > stopRetention })
	f.stop = &stop{
		since:     now.Add(-time.Duration(stopSamples) * Interval),
		usualRate: earlier.last(steadySamples).rate(),
		isTotal:   latest[1:].rate() == 0, // the first sample may have begun before the stop
		// The end of a long batch looks like a fault, except that it recurs. A single fault must not excuse the next.
		isUsual: len(f.stoppedAt) >= usualStops,
	}
	f.stoppedAt = append(f.stoppedAt[max(0, len(f.stoppedAt)-usualStops+1):], now)
}

// hasStopped reports whether the latest samples have far fewer requests than the earlier ones can explain.
func hasStopped(latest, earlier arrivals) bool {
	steady := earlier.last(steadySamples)
	usualRate := steady.rate()
	if usualRate < minSteadyRate {
		return false
	}
	// Some requests may still arrive, as from an uptime monitor or a load balancer's checks.
	hasDropped := latest.rate() <= usualRate/10 && isLull(latest[0], usualRate)
	if !hasDropped {
		return false
	}
	// Requests come in bursts, such as those for one page, so their rate doesn't say how likely a pause is. The lulls
	// do: if one in ten samples is a lull, nine in a row happen by chance once in a billion samples.
	if steady.lulls(usualRate) > maxLulls {
		return false
	}
	// A site with frequent pauses may have been steady for a few minutes by chance. An earlier fault is only one pause.
	if 10*earlier.pauses(usualRate) > len(earlier) {
		return false
	}
	// If the rate had already fallen by half, the requests are fading out, as they do at night.
	const halfMinute = int(30 * time.Second / Interval)
	const tenMinutes = int(10 * time.Minute / Interval)
	if steady.last(halfMinute).rate() < max(usualRate, earlier.last(tenMinutes).rate())/2 {
		return false
	}
	// If the service is mostly much quieter, only a batch or a surge has ended.
	return 3*earlier.lulls(usualRate) <= 2*len(earlier)
}

func (f *flow) isUnusuallyQuiet() bool { return f.stop != nil && !f.stop.isUsual }

// symptom returns the symptom of the current stop. It never changes, as each change is an entry in the log.
func (f *flow) symptom(service string) *api.Symptom {
	remainder := "a tenth of that or less"
	if f.stop.isTotal {
		remainder = "none"
	}
	return &api.Symptom{
		Kind: api.SymptomRequestsStopped, Service: service, Since: timestamppb.New(f.stop.since),
		Text: fmt.Sprintf("from about %.0f a second to %s", f.stop.usualRate, remainder),
	}
}

// countOpen returns how many requests have arrived since the last sample and still wait, by service. The proxy's totals
// only have those that have ended, so a hang would look like a stop.
func countOpen(troubled []*api.TaskTraffic) map[string]uint64 {
	open := map[string]uint64{}
	for _, task := range troubled {
		for _, s := range task.Seconds {
			if s.AgeMs <= Interval.Milliseconds() {
				open[task.Service] += uint64(s.Open)
			}
		}
	}
	return open
}
