package web

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestTheFullestDiskIsShown(t *testing.T) {
	const gib = 1 << 30
	c := newAdminCluster()
	_, cs := overviewState(t, c)
	p := stackPage{T: t, cs: cs}
	usageAt := func(at time.Time) *api.GetUsageResponse {
		return &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{
			"n1": {Time: timestamppb.New(at), DiskUsed: 20 * gib, DiskTotal: 100 * gib, Disks: []*api.DiskPoint{
				{Path: "/", Used: 20 * gib, Total: 100 * gib},
				{Path: "/var/lib/docker", Used: 9 * gib, Total: 10 * gib},
			}},
			"n2": {Time: timestamppb.New(at), DiskUsed: 30 * gib, DiskTotal: 50 * gib}, // its agent lists no disks
		}}
	}
	cs.usage = usageAt(cs.at)
	cs.usageAt = cs.at
	for _, previous := range []*api.GetUsageResponse{nil, usageAt(cs.at.Add(-time.Second))} {
		cs.previousUsage = previous
		for _, address := range []string{"/", "/nodes"} {
			p.has(p.openWith(c, address)(), "9.0 of 10.0 GiB", "fullest: /var/lib/docker", "30.0 of 50.0 GiB",
				"Fullest disk", "node n1: /var/lib/docker", "!of 100.0 GiB", "!of 150.0 GiB")
		}
	}
}
