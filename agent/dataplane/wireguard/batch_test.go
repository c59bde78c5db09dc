package wireguard

import (
	"net"
	"testing"
	_ "unsafe" // for linkname

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// buildBatches is wgctrl's own function that turns a configuration into the messages for the kernel
// (internal/wglinux/configure_linux.go). Nothing exported reaches it on a kernel without WireGuard.
//
//go:linkname buildBatches golang.zx2c4.com/wireguard/wgctrl/internal/wglinux.buildBatches
func buildBatches(wgtypes.Config) []wgtypes.Config

// Peers that are removed and added again reach the kernel with their endpoints, however many they are.
func TestMovedPeersSurviveBatching(t *testing.T) {
	for _, n := range []int{1, 16, 17, 100} {
		cfg := wgtypes.Config{ListenPort: new(4749)}
		for i := range n {
			key := wgtypes.Key{byte(i)}
			peer := peerOf(key, []net.IPNet{{IP: net.IP{10, 192, 0, byte(i)}, Mask: net.CIDRMask(32, 32)}})
			peer.Endpoint = &net.UDPAddr{IP: net.IP{192, 0, 2, byte(i)}, Port: 4749}
			cfg.Peers = append(cfg.Peers, removalOf(key), peer)
		}
		last, removed, hasPort := map[wgtypes.Key]wgtypes.PeerConfig{}, 0, false
		for _, part := range split(cfg) {
			for _, message := range buildBatches(part) {
				hasPort = hasPort || message.ListenPort != nil
				for _, p := range message.Peers {
					if last[p.PublicKey] = p; p.Remove {
						removed++
					}
				}
			}
		}
		complete := 0
		for _, p := range last {
			if !p.Remove && p.Endpoint != nil && p.PersistentKeepaliveInterval != nil && len(p.AllowedIPs) == 1 {
				complete++
			}
		}
		if removed != n || complete != n || !hasPort {
			t.Errorf("of %d peers, %d are removed and %d added with all settings; the port is set: %t",
				n, removed, complete, hasPort)
		}
	}
}
