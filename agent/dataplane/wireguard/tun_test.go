package wireguard

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUserspaceDeviceListens(t *testing.T) {
	m := userspace(t)
	require.NoError(t, m.create())
	link, err := net.InterfaceByName(m.name)
	require.NoError(t, err)
	require.Equal(t, MTU, link.MTU, "WireGuard only reads it once")

	// The agent may restart before it has configured the device.
	port, err := m.choosePort(m.port)
	require.NoError(t, err)
	require.Equal(t, m.port, port)

	require.NoError(t, m.Set("198.18.79.1", m.Key(), nil))
	_, err = net.ListenUDP("udp", &net.UDPAddr{Port: m.port})
	require.ErrorContains(t, err, "address already in use")
	port, err = m.choosePort(0)
	require.NoError(t, err)
	require.Equal(t, m.port, port, "a configured device keeps its port")
}
