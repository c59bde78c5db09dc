package wireguard

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"orch/engine/api"
)

// configure changes only settings that differ, so that sessions with unchanged peers continue. It
// reports whether the private key was changed.
func (m *Mesh) configure(private wgtypes.Key, peers []*api.MeshPeer) (rekeyed bool, err error) {
	now, err := m.device()
	if err != nil {
		return false, err
	}
	var cfg wgtypes.Config
	if now.PrivateKey != private {
		cfg.PrivateKey = &private
	}
	if now.ListenPort != m.port {
		cfg.ListenPort = &m.port
	}
	endpoints := maps.Clone(m.endpoints) // they only count once the device has them
	changes, invalid := m.peerChanges(now.Peers, peers, endpoints)
	cfg.Peers = changes
	if err := m.change(cfg); err != nil {
		return false, errors.Join(append(invalid, err)...)
	}
	m.endpoints = endpoints
	return cfg.PrivateKey != nil, errors.Join(invalid...)
}

// peerChanges returns the changes that turn the device's current peers into the wanted ones, and an error for each
// invalid endpoint. It updates endpoints to match.
func (m *Mesh) peerChanges(
	current []wgtypes.Peer, peers []*api.MeshPeer, endpoints map[wgtypes.Key]string,
) (changes []wgtypes.PeerConfig, invalid []error) {
	known := map[wgtypes.Key]wgtypes.Peer{}
	wanted := map[wgtypes.Key]bool{}
	for _, p := range current {
		known[p.PublicKey] = p
	}
	for _, p := range peers {
		key, err := wgtypes.ParseKey(p.Key)
		ip := net.ParseIP(p.Address).To4()
		if err != nil || ip == nil {
			continue // the node announced an invalid key or address
		}
		wanted[key] = true
		peer := peerOf(key, []net.IPNet{{IP: ip, Mask: net.CIDRMask(32, 32)}})
		old, exists := known[key]
		previous := m.endpoints[key]
		hasMoved := previous != "" && p.Endpoint != "" && previous != p.Endpoint
		if exists && hasMoved {
			// A relay at the new endpoint doesn't know the old session: both sides need a new handshake.
			changes = append(changes, removalOf(key))
		}
		// WireGuard follows a peer to the address that its packets come from. Writing an unchanged endpoint again would
		// replace that address with one that may be outdated.
		needsEndpoint := p.Endpoint != "" && (!exists || previous != p.Endpoint)
		hasAddress := exists && len(old.AllowedIPs) == 1 && old.AllowedIPs[0].IP.Equal(ip)
		if hasAddress && !needsEndpoint {
			continue
		}
		if needsEndpoint {
			peer.Endpoint, err = parse(p.Endpoint)
			if err != nil {
				invalid = append(invalid, err)
			} else {
				endpoints[key] = p.Endpoint
			}
		}
		changes = append(changes, peer)
	}
	for key := range known {
		if !wanted[key] {
			changes = append(changes, removalOf(key))
			delete(endpoints, key)
		}
	}
	return changes, invalid
}

// Reconnect starts a new handshake with a peer. After a restart, neither the peer nor a relay
// between knows the old session.
func (m *Mesh) Reconnect(public string) error {
	m.setting.Lock()
	defer m.setting.Unlock()
	key, err := wgtypes.ParseKey(public)
	if err != nil {
		return err
	}
	d, err := m.device()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(d.Peers, func(p wgtypes.Peer) bool { return p.PublicKey == key })
	if i < 0 || m.endpoints[key] == "" {
		return nil // only the peer can start a handshake
	}
	peer := peerOf(key, d.Peers[i].AllowedIPs)
	if peer.Endpoint, err = parse(m.endpoints[key]); err != nil {
		return err
	}
	return m.change(wgtypes.Config{Peers: []wgtypes.PeerConfig{removalOf(key), peer}})
}

// peerOf returns the configuration of a peer to which these addresses are routed.
func peerOf(key wgtypes.Key, addresses []net.IPNet) wgtypes.PeerConfig {
	every := keepalive
	return wgtypes.PeerConfig{
		PublicKey: key, PersistentKeepaliveInterval: &every, ReplaceAllowedIPs: true, AllowedIPs: addresses,
	}
}

// parse returns the address of an endpoint. Names have been resolved before.
func parse(endpoint string) (*net.UDPAddr, error) {
	a, err := netip.ParseAddrPort(endpoint)
	return net.UDPAddrFromAddrPort(a), err
}

// removalOf returns the configuration that removes a peer.
func removalOf(key wgtypes.Key) wgtypes.PeerConfig {
	return wgtypes.PeerConfig{PublicKey: key, Remove: true}
}

// PeerState is the state of a peer.
type PeerState struct {
	Key       string    // public, in base64
	Handshake time.Time // time of the last one; zero if there was none
}

// Peers returns the state of all peers.
func (m *Mesh) Peers() ([]PeerState, error) {
	d, err := m.device()
	if err != nil {
		return nil, err
	}
	var all []PeerState
	for _, p := range d.Peers {
		all = append(all, PeerState{Key: p.PublicKey.String(), Handshake: p.LastHandshakeTime})
	}
	return all, nil
}
