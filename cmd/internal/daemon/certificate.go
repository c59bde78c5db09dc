package daemon

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/internal/wake"
)

const (
	renewRetry   = 5 * time.Second // the mean pause after a renewal failed
	renewTimeout = 10 * time.Second
	// dueInterval is how often the certificate is compared with the clock. A timer would miss a suspend, or a jump.
	dueInterval = 30 * time.Second
)

// keepCertificate renews the certificate after 50 to 80 % of its lifetime, and whenever d.renew is set: when the
// cluster requests it, or the certificate doesn't name the host's role.
func (d *Daemon) keepCertificate(ctx context.Context) error {
	share := 0.5 + 0.3*rand.Float64() // random, so that hosts that joined together don't renew together
	due := time.NewTimer(0)
	defer due.Stop()
	logged := "" // the last error, which is logged once
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-due.C:
			isRetry := logged != "" // a renewal that the cluster has requested is retried although it isn't due
			if leaf := d.wallet.Leaf(); !isRetry && leaf != nil && !ca.IsDue(leaf, share, time.Now()) {
				due.Reset(wake.Aligned(dueInterval))
				continue
			}
		case <-d.renew.C():
		}
		err := d.renewOnce(ctx)
		if err == nil {
			logged = ""
			due.Reset(dueInterval)
			continue
		}
		if text := err.Error(); text != logged && ctx.Err() == nil {
			d.log.Warn("cannot renew this host's certificate; retrying", "error", err)
			logged = text
		}
		due.Reset(renewRetry/2 + rand.N(renewRetry))
	}
}

func (d *Daemon) renewOnce(ctx context.Context) error {
	client, done := d.nodeService() // a new connection, which has the current certificate
	defer done()
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	keys, err := d.folder.Keys()
	if err != nil {
		return err
	}
	csr, err := ca.Request(keys.Node)
	if err != nil {
		return err
	}
	r, err := client.Renew(ctx, connect.NewRequest(&api.RenewRequest{Csr: csr}))
	if err != nil {
		return err
	}
	if len(r.Msg.Certificate) == 0 {
		return errors.New("the cluster returned no certificate")
	}
	d.log.Info("this host has a new certificate", "role", r.Msg.Role)
	d.setMembership(r.Msg)
	return nil
}
