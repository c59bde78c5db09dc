package issuer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/state"
)

// DNS changes the zones that host names are in. Settings have their key in clear. Every call may be repeated.
type DNS interface {
	// Create creates a TXT record. Others of the same name stay.
	Create(ctx context.Context, s *api.DnsSettings, r *api.DnsRecord) error
	// Remove removes a TXT record. It is no error if there is no such record.
	Remove(ctx context.Context, s *api.DnsSettings, r *api.DnsRecord) error
	// Visible reports whether all servers of the zone have a TXT record, except those that don't answer. It returns an
	// error if none does.
	Visible(ctx context.Context, r *api.DnsRecord) (bool, error)
}

// recordPollInterval is the pause before the servers of a zone are asked again for a record.
const recordPollInterval = 2 * time.Second

var errNoDNS = errors.New("the settings of routes have no way to change DNS any more")

// dnsSettings returns how to change DNS, with the key in clear.
func (l *Loop) dnsSettings() (*api.DnsSettings, error) {
	s := l.Store.View().RouteSettings().GetDns()
	if s == nil {
		return nil, errNoDNS
	}
	out := &api.DnsSettings{Server: s.Server, KeyName: s.KeyName, Exec: s.Exec}
	var err error
	if len(s.Key) > 0 {
		out.Key, err = l.Key.Open(state.DNSKey(s.KeyName), s.Key)
	}
	return out, err
}

// publish creates the record that an order needs.
func (l *Loop) publish(ctx context.Context, step certs.Step) error {
	r := certs.Record(step.Name, l.Store.View().Certificate(step.Name).GetOrder())
	if r == nil {
		return nil // the order was replaced meanwhile
	}
	s, err := l.dnsSettings()
	if err != nil && !errors.Is(err, errNoDNS) {
		return err // the key can't be opened, which is this engine's fault and not the order's
	}
	if err == nil {
		err = l.DNS.Create(ctx, s, r)
	}
	if err != nil {
		// The next order tries another type of challenge.
		return &certs.Problem{
			Reason:    fmt.Sprintf("it asks for a TXT record %s, which can't be created: %v", r.Name, err),
			EndsOrder: true, ChallengeFailed: true,
		}
	}
	return l.changeCertificate(ctx, step.Name, func(c *api.Certificate) (*api.Certificate, error) {
		return certs.Published(c, time.Now()), nil
	})
}

// await checks once whether the servers of the zone have the record of an order. If not, it returns the pause before
// the next check.
func (l *Loop) await(ctx context.Context, step certs.Step) (pause time.Duration, err error) {
	c := l.Store.View().Certificate(step.Name)
	r := certs.Record(step.Name, c.GetOrder())
	if r == nil {
		return 0, nil // the order was replaced meanwhile
	}
	visible, err := l.DNS.Visible(ctx, r)
	propagation := certs.Propagating
	if visible {
		propagation = certs.Propagated
	} else if err != nil {
		propagation = certs.ZoneUnreachable
	}
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	if certs.AwaitsRecord(c.Order, propagation, time.Now()) {
		return recordPollInterval, nil
	}
	if !visible {
		l.Logger.Warn("not all servers of a zone have a new TXT record; the CA is asked nevertheless",
			"record", r.Name, "error", err)
	}
	return 0, l.changeCertificate(ctx, step.Name, func(c *api.Certificate) (*api.Certificate, error) {
		return certs.Awaited(c), nil
	})
}

// withdraw removes the records of a name that no order needs any more.
func (l *Loop) withdraw(ctx context.Context, name string) error {
	// Without a way to change DNS, each removal counts as failed, so that the records are abandoned in the end.
	s, settingsErr := l.dnsSettings()
	if settingsErr != nil && !errors.Is(settingsErr, errNoDNS) {
		return settingsErr
	}
	for _, r := range certs.UnneededRecords(l.Store.View().Certificate(name)) {
		failure := settingsErr
		if failure == nil {
			failure = l.DNS.Remove(ctx, s, r)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		abandoned := false
		err := l.changeCertificate(ctx, name, func(c *api.Certificate) (next *api.Certificate, _ error) {
			next, abandoned = certs.Withdrawn(c, r, failure, time.Now())
			return next, nil
		})
		if err != nil {
			return err
		}
		if failure != nil {
			l.Logger.Warn("cannot remove a TXT record", "record", r.Name, "value", r.Value, "error", failure,
				"abandoned", abandoned)
		}
	}
	return nil
}
