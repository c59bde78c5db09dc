package api_test

import (
	"testing"
	"time"

	"orch/engine/api"
)

// Every latency is counted in the smallest bucket that it fits into.
func TestLatencyBuckets(t *testing.T) {
	for d := time.Microsecond; d < 80*time.Second; d += d/7 + 1 {
		b := api.LatencyBucket(d)
		if d > api.LatencyBound(b) || b > 0 && d < api.LatencyBound(b-1) {
			t.Fatalf("%v is in bucket %d, up to %v", d, b, api.LatencyBound(b))
		}
	}
	if b := api.LatencyBucket(time.Hour); b != api.LatencyBuckets-1 {
		t.Errorf("an hour is in %d", b)
	}
}
