package daemon

import (
	"context"
	"net"
	"sync"
	"time"

	"orch/agent/dataplane"
	"orch/engine/membership/datadir"
	"orch/engine/monitor/problem"
	"orch/internal/wake"
)

// addressInterval is how often the advertised address is compared with the host's.
const addressInterval = 2 * time.Second

// advertised is the address at which other hosts reach this one.
type advertised struct {
	moved wake.Signal // the engine has to restart

	checking sync.Mutex // held during a check, which may wait for DNS
	logged   string     // the last error

	mu       sync.Mutex // writers hold checking, too
	settings datadir.Settings
	state    dataplane.Address
}

// keepAddress follows changes of the host's addresses.
func (d *Daemon) keepAddress(ctx context.Context) error {
	if d.isStandalone() {
		return nil
	}
	for wake.Sleep(ctx, wake.Aligned(addressInterval)) {
		d.checkAddress()
	}
	return ctx.Err()
}

// isStandalone reports whether this host is a cluster of one that others can't join.
func (d *Daemon) isStandalone() bool {
	s, err := d.folder.Settings()
	return err == nil && s.Advertise == ""
}

// address returns the settings and the state of the address, as of the last check.
func (d *Daemon) address() (datadir.Settings, dataplane.Address) {
	d.advertised.mu.Lock()
	defer d.advertised.mu.Unlock()
	return d.advertised.settings, d.advertised.state
}

// checkAddress guesses the address again if necessary, and passes it on to the engine and the agent.
func (d *Daemon) checkAddress() {
	a := &d.advertised
	a.checking.Lock()
	defer a.checking.Unlock()
	settings, state, err := refreshAddress(d.folder)
	if err != nil {
		if err.Error() != a.logged {
			d.log.Error("cannot check this host's address; retrying", "error", err)
		}
		a.logged = err.Error()
		return
	}
	if state.Lost && !a.state.Lost {
		d.log.Error(problem.LostAddress(state.Host, state.Own) + "; " + problem.AdvertiseHint)
	}
	if before := a.settings.Advertise; before != "" && before != settings.Advertise {
		d.log.Info("this host has a new address", "old", before, "new", settings.Advertise)
		a.moved.Set()
	}
	a.logged = ""
	a.mu.Lock()
	a.settings, a.state = settings, state
	a.mu.Unlock()
	agent := d.currentAgent()
	if agent != nil && settings.Advertise != "" {
		agent.Move(state)
	}
}

// restartOnMove returns a function that runs a part of the daemon, and restarts it when the host's address changes.
func (d *Daemon) restartOnMove(run func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			within, stop := context.WithCancel(ctx)
			ended := make(chan error, 1)
			go func() { ended <- run(within) }()
			select {
			case err := <-ended:
				stop()
				return err
			case <-d.advertised.moved.C():
				stop()
				<-ended // its error is that it was stopped
			}
		}
	}
}

// ownEngine returns where this host reaches its own engine, which advertises an address.
func (d *Daemon) ownEngine(address string) string {
	s, state := d.address()
	at, port, err := net.SplitHostPort(s.Listen)
	listensEverywhere := err == nil && (at == "" || net.ParseIP(at).IsUnspecified())
	if state.Lost && listensEverywhere { // the advertised address leads nowhere, but loopback still works
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}
