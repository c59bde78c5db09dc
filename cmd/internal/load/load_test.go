package load

import (
	"slices"
	"testing"

	"orch/engine/api"
)

func TestReplacedProxyHasServedMoreThanTheOldOne(t *testing.T) {
	s := &Service{latency: make([]uint64, 2)}
	last := &api.ServiceTraffic{Requests: 3, Latency: []uint64{1, 2}}
	now := &api.ServiceTraffic{Requests: 5, Latency: []uint64{5, 0}}
	s.add(last, now, 1)
	if s.Requests != 5 || !slices.Equal(s.latency, now.Latency) {
		t.Errorf("got %v requests with the latencies %v", s.Requests, s.latency)
	}
}
