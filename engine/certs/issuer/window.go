package issuer

import (
	"bytes"
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/state"
	"orch/internal/wake"
)

// followWindows asks the CAs, one after the other, when they want their certificates to be renewed, until ctx ends.
func (l *Loop) followWindows(ctx context.Context) {
	schedule := certs.PollSchedule{}
	for ctx.Err() == nil {
		now := time.Now()
		name, at := schedule.Next(l.Store.View(), now)
		if name != "" && !at.After(now) {
			schedule.NotePoll(name, l.askWindow(ctx, name), time.Now())
			continue
		}
		pause := maxIdle // nothing wakes this goroutine, so it has to look for new certificates by itself
		if name != "" {
			pause = min(pause, at.Sub(now))
		}
		wake.Sleep(ctx, pause)
	}
}

// askWindow asks a CA when it wants the certificate of a host name to be renewed, and commits the answer. It returns
// the pause that the CA asks for, or 0; NotePoll enforces a minimum. After a failure, the time of the renewal stays.
func (l *Loop) askWindow(ctx context.Context, name string) (pause time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	v := l.Store.View()
	c := v.Certificate(name)
	all := state.WithRouteDefaults(v.RouteSettings()).Directories
	i := slices.IndexFunc(all, func(d *api.AcmeDirectory) bool { return d.Url == c.GetIssuer() })
	if i < 0 || len(c.GetChain()) == 0 {
		return 0 // meanwhile, the certificate was removed, or its CA has left the settings
	}
	w, pause, err := l.CAs.Renewal(ctx, all[i], c.Chain[0])
	if err == nil && w != nil {
		err = l.commitWindow(ctx, c, *w)
	}
	if err != nil && ctx.Err() == nil {
		l.Logger.Debug("cannot get to know when a CA wants a certificate to be renewed", "host", name, "ca", c.Issuer,
			"error", err)
	}
	return pause
}

// commitWindow commits the time of renewal that a CA has suggested, unless the row has it already. polled is the row as
// it was when the CA was asked.
func (l *Loop) commitWindow(ctx context.Context, polled *api.Certificate, w certs.Window) error {
	for {
		c := l.Store.View().Certificate(polled.Name)
		if len(c.GetChain()) == 0 || !bytes.Equal(c.Chain[0], polled.Chain[0]) ||
			!proto.Equal(c.RenewsAt, polled.RenewsAt) {
			return nil // meanwhile, it was renewed, or an operator has asked for that
		}
		next := certs.Suggested(c, w)
		if next == nil {
			return nil
		}
		err := l.propose(ctx, &api.Certify{Certificate: next})
		if err == nil && next.RenewsEarly {
			l.Logger.Info("a CA asks for the earlier renewal of a certificate", "host", c.Name, "ca", c.Issuer,
				"at", next.RenewsAt.AsTime(), "explanation", next.Explanation)
		}
		if !isStale(err) {
			return err
		}
	}
}
