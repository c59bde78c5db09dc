package forecast

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// A node without any history still reports a disk that is nearly full, and names what is largest on it.
func TestAFullDiskNeedsNoHistory(t *testing.T) {
	disk := Disk{LacksInodes: true, DiskPoint: &api.DiskPoint{
		Path: "/", Used: 990, Total: 1000, InodesUsed: 100, InodesTotal: 100, Consumers: []*api.Consumer{
			{Kind: api.ConsumerVolume, Name: "shop/sessions", Amount: 10, Files: 95},
			{Kind: api.ConsumerVolume, Name: "shop/data", Amount: 900, Files: 1},
		},
	}}
	requireOnly := func(resource, consumer string) {
		t.Helper()
		found := (&Evidence{Now: monday, Hourly: &api.NodeHistory{}, Disks: []Disk{disk}}).Shortages()
		require.Len(t, found, 1)
		require.Equal(t, resource, found[0].Resource)
		require.Len(t, found[0].Consumers, 1)
		require.Equal(t, consumer, found[0].Consumers[0].Name)
	}
	requireOnly(api.ResourceInodes, "shop/sessions")
	disk.IsNearlyFull = true // as with XFS, whose free inodes go with its space
	requireOnly(api.ResourceDisk, "shop/data")
}
