package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"orch/engine"
	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/store"
)

// hasRole reports whether both the cluster's record and the certificate give this host a role. After a promotion or a
// demotion, the record changes first, and the host has neither role until its certificate is renewed.
func (d *Daemon) hasRole(role ca.Role) bool {
	leaf := d.wallet.Leaf()
	return d.folder.Membership().GetRole() == string(role) &&
		leaf != nil && slices.Equal(leaf.Subject.Organization, []string{string(role)})
}

// roleChange returns a channel that is closed at the next change of the role.
func (d *Daemon) roleChange() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.role
}

// setMembership saves and applies the cluster's record of this host.
func (d *Daemon) setMembership(m *api.Membership) {
	before := d.folder.Membership()
	if err := d.folder.SetMembership(m); err != nil {
		d.log.Error("cannot save this host's membership", "error", err)
		return
	}
	if err := d.wallet.Set(d.folder.Credentials()); err != nil {
		d.log.Error("cannot use the credentials of this host's membership", "error", err)
		return
	}
	d.notifyTrust(d.folder.Membership())
	if m.Renew || !d.hasRole(ca.Role(m.Role)) {
		d.renew.Set()
	}
	// A new certificate counts as a change too, since a promotion only takes effect with it: see hasRole.
	if before.GetRole() != m.Role || len(m.Certificate) > 0 {
		d.mu.Lock()
		close(d.role)
		d.role = make(chan struct{})
		d.mu.Unlock()
	}
}

// notifyTrust has the agent announce this host's certificate and trusted CAs. The
// cluster sends the membership every second; only changes are announced.
func (d *Daemon) notifyTrust(m *api.Membership) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.announced != m { // the folder returns the same pointer while nothing changes
		d.announced = m
		d.trustChanged.Set()
	}
}

// keepEngine runs the engine while this host has that role.
func (d *Daemon) keepEngine(ctx context.Context) error {
	for {
		changed := d.roleChange()
		if d.hasRole(ca.Engine) {
			if err := d.runEngine(ctx); err != nil {
				return err
			}
			continue
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

// errDemoted ends the engine of a host that has lost that role.
var errDemoted = errors.New("this host is no longer an engine")

// runEngine runs the engine. It returns nil when this host has lost that role, or has replaced a damaged log.
func (d *Daemon) runEngine(ctx context.Context) error {
	within, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	go d.stopOnDemotion(within, stop) // ends with within
	settings, err := d.folder.Settings()
	if err != nil {
		return err
	}
	cfg := engine.Config{
		Folder: d.folder, Wallet: d.wallet, Listen: settings.Listen, Advertise: settings.Advertise,
		Evaluator: d.cfg.Evaluator, Strategy: d.cfg.Strategy, Connected: d.connected, Membership: d.setMembership,
		Policies: d.cfg.Policies, SuspectPolicies: d.cfg.SuspectPolicies, Version: d.cfg.Version, Logger: d.log,
	}
	err = d.serveEngine(within, cfg)
	if store.IsDamage(err) {
		err = d.rejoin(within, cfg, err)
	}
	// Only stopOnDemotion ends within without ctx. A shutdown or a new address ends both, and must keep the log.
	wasDemoted := ctx.Err() == nil && within.Err() != nil
	if wasDemoted {
		d.log.Info("this host is now a worker: its engine has stopped")
		d.setReady()
		return d.folder.RemoveLogAndLayers()
	}
	return err
}

// stopOnDemotion calls stop once the cluster has made this host a worker, and its engine has retired.
func (d *Daemon) stopOnDemotion(ctx context.Context, stop context.CancelCauseFunc) {
	for {
		changed := d.roleChange() // before the test, so that no change is missed
		// A certificate for another role isn't enough. The cluster's record has to say so, as the log will be deleted.
		if !d.hasRole(ca.Engine) && d.folder.Membership().GetRole() != string(ca.Engine) {
			d.retire(ctx)
			stop(errDemoted)
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		}
	}
}

// serveEngine opens an engine and runs it until ctx ends or it fails.
func (d *Daemon) serveEngine(ctx context.Context, cfg engine.Config) error {
	e, err := engine.Open(ctx, cfg)
	if err != nil {
		return err
	}
	d.mu.Lock()
	d.engine = e
	d.mu.Unlock()
	ended := make(chan error, 1)
	go func() { ended <- e.Run(ctx) }()
	select {
	case <-e.Ready():
		hasExpired := ca.IsDue(d.wallet.Leaf(), 1, time.Now())
		if hasExpired { // there was no leader to renew it
			d.renew.Set()
		}
		d.setReady()
		err = <-ended
	case err = <-ended:
	}
	d.mu.Lock()
	d.engine = nil
	d.mu.Unlock()
	if closeErr := e.Close(); closeErr != nil {
		d.log.Warn("cannot close the engine", "error", closeErr)
	}
	return err
}

// retireTimeout bounds how long a demoted or removed engine keeps running for the others,
// which may need its vote to remove it.
const retireTimeout = 30 * time.Second

// retire waits until the other engines can do without this host's, if it has one.
func (d *Daemon) retire(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, retireTimeout)
	defer cancel()
	e := d.currentEngine()
	if e != nil {
		e.Member.Retire(ctx)
	}
}

// setReady marks the daemon as running.
func (d *Daemon) setReady() {
	d.setState(api.HostRunning, "")
	d.readyOnce.Do(func() { close(d.ready) })
}
