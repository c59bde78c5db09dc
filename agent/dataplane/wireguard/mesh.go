// Package wireguard is a node's WireGuard device, the mesh that carries encrypted cross-host
// networks. If the kernel has no WireGuard, a separate process implements it on a tun device.
// That process outlives the agent, so that an agent's restart drops no packets. Both kinds are
// configured through wgctrl.
package wireguard

import (
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"orch/engine/api"
	"orch/internal/child"
)

const (
	// MTU is that of the device in bytes: 1500 minus WireGuard's overhead over IPv6.
	MTU = 1420
	// keepalive is how often a packet is sent to keep a NAT's mapping alive.
	keepalive = 25 * time.Second
	// discardPort is that of RFC 863, whose datagrams nobody answers.
	discardPort = 9
	// prefix starts the names of all devices.
	prefix = "orchw"
)

// Mesh is a node's device. The first Set brings it up. It is safe for concurrent use; Key,
// Port, Kind and Device return at once, even if the device hangs.
type Mesh struct {
	name    string
	port    int
	kind    string
	control *control

	setting   sync.Mutex             // held while the device is changed, which may take up to requestTimeout
	endpoints map[wgtypes.Key]string // as passed to Set; guarded by setting

	mu   sync.Mutex // never held during a request to the device
	keys keys
}

// Open reads the node's key, or creates it, and determines which kind of device this host
// supports. The device's name is derived from unique. If port is taken, a free one is chosen.
func Open(dir, unique string, port int) (*Mesh, error) {
	m := &Mesh{
		name: Name(unique), control: &control{turn: make(chan struct{}, 1)}, endpoints: map[wgtypes.Key]string{},
	}
	var err error
	if m.keys, err = readKeys(filepath.Join(dir, keyFile)); err != nil {
		return nil, err
	}
	if m.kind, err = kindOf(m.name); err != nil {
		return nil, err
	}
	m.port, err = m.choosePort(port)
	return m, err
}

// Name returns the name of a node's device, which has 13 characters.
func Name(unique string) string {
	h := fnv.New32a()
	h.Write([]byte(unique))
	return fmt.Sprintf("%s%08x", prefix, h.Sum32())
}

// kindOf returns the kind of an existing device, or the one that this host supports: "kernel" or "userspace".
func kindOf(name string) (string, error) {
	if link, err := netlink.LinkByName(name); err == nil {
		if link.Type() == "wireguard" {
			return "kernel", nil
		}
		return "userspace", nil
	}
	err := netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: netlink.LinkAttrs{Name: name}})
	switch {
	case err == nil:
		return "kernel", netlink.LinkDel(&netlink.Wireguard{LinkAttrs: netlink.LinkAttrs{Name: name}})
	case errors.Is(err, unix.EPERM):
		return "", errors.New("creating network devices requires root")
	}
	tun, err := os.OpenFile(tunFile, os.O_RDWR, 0)
	if err != nil {
		return "", fmt.Errorf("the kernel has neither WireGuard nor a tun device: %w", err)
	}
	return "userspace", tun.Close()
}

// choosePort returns the port of the existing device, the given one, or a free one.
func (m *Mesh) choosePort(port int) (int, error) {
	switch d, err := m.device(); {
	// A device without a key has never been configured, so its port is a random one that no peer or firewall knows.
	case err == nil && d.ListenPort > 0 && d.PrivateKey != (wgtypes.Key{}):
		return d.ListenPort, nil
	case errors.Is(err, errHangs):
		return port, nil // most likely the device's
	}
	for _, p := range []int{port, 0} {
		c, err := net.ListenUDP("udp", &net.UDPAddr{Port: p})
		if err == nil {
			defer c.Close()
			return c.LocalAddr().(*net.UDPAddr).Port, nil
		}
	}
	return 0, errors.New("no UDP port is free")
}

// Key returns the public key that peers should know, in base64.
func (m *Mesh) Key() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.keys.offered().PublicKey().String()
}

// Renew offers a new key if the current one is older than keyLifetime. The new one is used once the
// peers know it. changed reports whether the result of Key changed.
func (m *Mesh) Renew(now time.Time) (changed bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.keys.renew(now)
}

// Port returns the UDP port on which the device listens.
func (m *Mesh) Port() int { return m.port }

// Kind returns "kernel" or "userspace".
func (m *Mesh) Kind() string { return m.kind }

// Device returns the name of the network device.
func (m *Mesh) Device() string { return m.name }

// privateKeyFor returns the private key to use if the peers know this public key. It completes a renewal.
func (m *Mesh) privateKeyFor(public string) (wgtypes.Key, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.keys.known(public)
	return m.keys.used, err
}

// Set brings the device up with this address and these peers. known is the public key of this
// node that the peers know.
func (m *Mesh) Set(address, known string, peers []*api.MeshPeer) error {
	m.setting.Lock()
	defer m.setting.Unlock()
	key, err := m.privateKeyFor(known)
	if err != nil {
		return err
	}
	ip := net.ParseIP(address)
	if ip == nil {
		return fmt.Errorf("%q is not an IP address", address)
	}
	if err := m.create(); err != nil {
		return err
	}
	rekeyed, err := m.configure(key, peers)
	if err != nil {
		return fmt.Errorf("cannot set up the mesh's device %s: %w", m.name, err)
	}
	err = m.setUpLink(ip, peers)
	if rekeyed {
		greet(peers)
	}
	return err
}

// greet sends each peer a datagram, which starts a handshake with this node's new key. A peer that
// switched to that key earlier has tried in vain, and would only try again after 5 seconds.
func greet(peers []*api.MeshPeer) {
	for _, p := range peers {
		if ip := net.ParseIP(p.Address); ip != nil {
			c, err := net.ListenUDP("udp", nil)
			if err != nil {
				return // the peer's next handshake succeeds
			}
			_, _ = c.WriteToUDP([]byte{0}, &net.UDPAddr{IP: ip, Port: discardPort})
			c.Close()
		}
	}
}

// create creates the device unless it exists.
func (m *Mesh) create() error {
	_, err := m.device()
	if err == nil {
		return nil
	}
	if errors.Is(err, errHangs) {
		return err // it exists, but can't be configured
	}
	clear(m.endpoints)
	if m.kind == "kernel" {
		return netlink.LinkAdd(&netlink.Wireguard{LinkAttrs: netlink.LinkAttrs{Name: m.name}})
	}
	return spawn(m.name)
}

// isDeviceProcess reports whether a process is that of a device.
func isDeviceProcess(pid int, name string) bool {
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	args := strings.Split(string(line), "\x00")
	return err == nil && child.Mesh.Is(args) && args[2] == name
}
