package wireguard

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

// requestTimeout is how long the device has to answer.
const requestTimeout = 2 * time.Second

var errHangs = errors.New("the mesh's process does not respond")

// control serializes requests to the device. wgctrl sets no deadline, and a userspace device is a process that may
// hang: a request that takes too long fails, and until it is answered all others fail at once.
type control struct {
	turn  chan struct{} // holds one value during a request
	hangs atomic.Bool   // a request has timed out and isn't answered yet
}

// request calls do with a client, and returns its result or, after requestTimeout, errHangs.
func request[T any](c *control, do func(*wgctrl.Client) (T, error)) (T, error) {
	type answer struct {
		what T
		err  error
	}
	late := time.NewTimer(requestTimeout)
	defer late.Stop()
	var none T
	if c.hangs.Load() {
		return none, errHangs
	}
	select {
	case c.turn <- struct{}{}:
	case <-late.C:
		return none, errHangs
	}
	answers := make(chan answer, 1)
	go func() { // ends once the device answers
		client, err := wgctrl.New()
		if err != nil {
			answers <- answer{err: err}
			return
		}
		defer client.Close()
		what, err := do(client)
		answers <- answer{what, err}
	}()
	select {
	case a := <-answers:
		<-c.turn
		return a.what, a.err
	case <-late.C:
		c.hangs.Store(true)
		go func() { // ends once the device answers
			<-answers
			c.hangs.Store(false)
			<-c.turn
		}()
		return none, errHangs
	}
}

// device returns the device's current configuration.
func (m *Mesh) device() (*wgtypes.Device, error) {
	return request(m.control, func(c *wgctrl.Client) (*wgtypes.Device, error) { return c.Device(m.name) })
}

// change applies cfg to the device.
func (m *Mesh) change(cfg wgtypes.Config) error {
	for _, part := range split(cfg) {
		_, err := request(m.control, func(c *wgctrl.Client) (struct{}, error) {
			return struct{}{}, c.ConfigureDevice(m.name, part)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// maxPeers limits the peers in one request, so that it is answered in time however large the cluster is.
const maxPeers = 16

// split returns the requests that apply cfg: the device's own settings, then removals, then the other peers. No request
// names a peer twice. wgctrl sends a large one to the kernel in batches, and then passes on a peer's endpoint and
// keepalive only from its first entry, which for a peer that is replaced would be the removal.
func split(cfg wgtypes.Config) (parts []wgtypes.Config) {
	var removed, others []wgtypes.PeerConfig
	for _, p := range cfg.Peers {
		if p.Remove {
			removed = append(removed, p)
		} else {
			others = append(others, p)
		}
	}
	if cfg.PrivateKey != nil || cfg.ListenPort != nil {
		parts = append(parts, wgtypes.Config{PrivateKey: cfg.PrivateKey, ListenPort: cfg.ListenPort})
	}
	for _, peers := range [][]wgtypes.PeerConfig{removed, others} {
		for some := range slices.Chunk(peers, maxPeers) {
			parts = append(parts, wgtypes.Config{Peers: some})
		}
	}
	return parts
}
