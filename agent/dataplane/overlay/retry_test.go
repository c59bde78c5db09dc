package overlay

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/vishvananda/netlink"

	"orch/engine/api"
)

func TestFailedAttachIsRetried(t *testing.T) {
	inNamespace(t)
	o := &Overlay{Mesh: noMesh{}, Firewall: noFirewall{}, Logger: slog.New(slog.DiscardHandler)}
	o.Overlay(&api.Overlay{HostAddress: "invalid", Networks: []*api.OverlayNetwork{
		{Id: "s/a", Vni: 7, Neighbours: []*api.Neighbour{{Address: "10.1.0.9", Host: "127.0.0.2"}}},
	}})
	require.Empty(t, o.failed.C())
	require.NoError(t, netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: Bridge(7)}}))
	o.Attach(7)
	require.Contains(t, o.Errors(), "s/a")
	require.Len(t, o.failed.C(), 1)
}

func TestFailedRemovalOfADeviceIsRetried(t *testing.T) {
	inNamespace(t)
	undeletable := link(t, "lo")
	require.NoError(t, netlink.LinkSetDown(undeletable))
	require.NoError(t, netlink.LinkSetName(undeletable, device(7)))
	o := &Overlay{Mesh: noMesh{}, Logger: slog.New(slog.DiscardHandler), devices: map[uint32]*joined{7: {}}}
	o.Overlay(&api.Overlay{})
	o.resync()
	require.Contains(t, o.Errors(), device(7))

	require.NoError(t, netlink.LinkSetName(undeletable, "lo"))
	o.resync()
	require.Empty(t, o.Errors())
	require.Empty(t, o.devices)
}

// failingMesh keeps its peers while err is set.
type failingMesh struct {
	noMesh
	err   error
	peers []*api.MeshPeer
}

func (m *failingMesh) Set(_, _ string, peers []*api.MeshPeer) error {
	if m.err == nil {
		m.peers = peers
	}
	return m.err
}

func TestFailedRemovalOfTheLastPeerIsRetried(t *testing.T) {
	inNamespace(t)
	mesh := &failingMesh{}
	o := &Overlay{Mesh: mesh, Logger: slog.New(slog.DiscardHandler)}
	o.Overlay(&api.Overlay{MeshAddress: "10.192.0.1", Peers: []*api.MeshPeer{{Key: "k", Address: "10.192.0.2"}}})
	mesh.err = errors.New("busy")
	o.Overlay(&api.Overlay{MeshAddress: "10.192.0.1"})
	mesh.err = nil
	o.resync()
	require.Empty(t, mesh.peers)
}
