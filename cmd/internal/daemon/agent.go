package daemon

import (
	"context"
	"net"
	"path/filepath"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent"
	"orch/agent/dataplane"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
)

// localEngineTimeout is how long an agent waits for its own host's engine.
const localEngineTimeout = 2 * time.Second

// keepAgent runs the agent.
func (d *Daemon) keepAgent(ctx context.Context) error {
	if d.hasRole(ca.Engine) {
		if err := d.awaitOwnEngine(ctx); err != nil {
			return err
		}
	}
	m := d.folder.Membership()
	settings, err := d.folder.Settings()
	if err != nil {
		return err
	}
	address := "127.0.0.1"
	var peers *dataplane.Peers
	if h, port, err := net.SplitHostPort(settings.Advertise); err == nil && h != "" {
		address = h
		n, _ := strconv.Atoi(port) // it was validated when it was set
		peers = &dataplane.Peers{
			Port:      n + 1, // the relay listens on the port after the engine's
			Admission: d.admission, Client: d.wallet.PeerClient, Moved: d.engineMoved,
		}
	}
	d.claim(ctx)
	a, err := agent.New(agent.Config{
		NodeID: d.folder.ID, Name: m.Name, Cluster: m.ClusterId, Dir: d.folder.Dir, Address: address,
		Engines: d.engines, TLS: d.wallet.Client(ca.ProtoHTTP), Peers: peers,
		Trust: d.trust, Trusts: d.trustChanged.C(), Membership: d.setMembership, Refused: d.refused,
		LogDir: filepath.Join(d.folder.Dir, datadir.LogArchive), LogArchiveSize: m.LogArchiveSize,
		HistoryDir: filepath.Join(d.folder.Dir, datadir.UsageHistory), Version: d.cfg.Version, Logger: d.log,
	})
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.agent = a
	d.mu.Unlock()
	d.checkAddress() // the new agent has missed the earlier checks

	// An engine's host is only ready once its engine is: see serveEngine.
	if !d.hasRole(ca.Engine) {
		d.setReady()
	}
	return a.Run(ctx)
}

// awaitOwnEngine gives this host's engine a moment to start, since the agent tries that one first. The wait is short,
// because tasks need their agent even if the engine finds no quorum.
func (d *Daemon) awaitOwnEngine(ctx context.Context) error {
	wait := time.NewTimer(localEngineTimeout)
	defer wait.Stop()
	select {
	case <-d.ready:
	case <-d.noEngine.C():
	case <-wait.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// connected reports whether the agent is connected to the leader, or whether this host needs none.
func (d *Daemon) connected() bool {
	a := d.currentAgent()
	return d.cfg.NoAgent || (a != nil && a.Connected())
}

// engines returns the addresses of the known engines, this host's first.
func (d *Daemon) engines() []string {
	e := d.currentEngine()
	var all []string
	if e != nil {
		all = append(all, d.ownEngine(e.Address()))
	}
	for _, p := range d.folder.Membership().GetEngines() {
		if e == nil || p.NodeId != d.folder.ID {
			all = append(all, p.Address)
		}
	}
	return all
}

// trust sets the CAs that this node trusts in its facts.
func (d *Daemon) trust(f *api.NodeFacts) {
	c := d.wallet.Credentials()
	for _, root := range c.Roots {
		f.Roots = append(f.Roots, ca.Digest(root))
	}
	f.Issuer = ca.Issuer(c.Certificate, c.Roots)
	if leaf := d.wallet.Leaf(); leaf != nil {
		f.CertificateUntil = timestamppb.New(leaf.NotAfter)
	}
}
