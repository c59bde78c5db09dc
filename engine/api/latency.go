package api

import (
	"math"
	"time"
)

// Buckets of TrafficCount.latency.
const (
	LatencyBuckets = 80
	leastLatency   = 100 * time.Microsecond
)

// LatencyBucket returns the bucket that counts a latency, from 0 to LatencyBuckets-1.
func LatencyBucket(d time.Duration) int {
	if d < leastLatency {
		return 0
	}
	return min(LatencyBuckets-1, 1+int(math.Floor(4*math.Log2(float64(d)/float64(leastLatency)))))
}

// LatencyBound returns the upper bound of a bucket: 100 us * 2^(bucket/4).
func LatencyBound(bucket int) time.Duration {
	return time.Duration(float64(leastLatency) * math.Pow(2, float64(bucket)/4))
}

// LatencyBucketAt returns the bucket that contains the fraction part of all latencies, or -1 if there are no buckets.
func LatencyBucketAt(latency []uint64, part float64) int {
	all := uint64(0)
	for _, n := range latency {
		all += n
	}
	rank := uint64(part * float64(all))
	seen := uint64(0)
	for i, n := range latency {
		seen += n
		if seen > rank || seen == all { // no count exceeds the rank if part is 1, or if all buckets are empty
			return i
		}
	}
	return -1
}

// Add adds the counts of o, which may be nil. Latencies in buckets that c lacks are left out.
func (c *TrafficCount) Add(o *TrafficCount) {
	c.Requests += o.GetRequests()
	c.Failures += o.GetFailures()
	c.Dropped += o.GetDropped()
	c.TooLarge += o.GetTooLarge()
	c.Abandoned += o.GetAbandoned()
	c.Tasks = append(c.Tasks, o.GetTasks()...)
	c.HttpPorts = append(c.HttpPorts, o.GetHttpPorts()...)
	for i := range min(len(o.GetLatency()), len(c.Latency)) {
		c.Latency[i] += o.Latency[i]
	}
}

// EvenShare is the Count of an OpTraffic that gives each task the same share, whatever its version.
const EvenShare = -1
