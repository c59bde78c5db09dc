package issuer

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/state"
)

func (l *Loop) commitCertificate(ctx context.Context, name, issuer string, chain [][]byte, key []byte) error {
	err := l.changeCertificate(ctx, name, func(c *api.Certificate) (*api.Certificate, error) {
		return certs.Issued(c, issuer, chain, key)
	})
	if err == nil {
		l.Logger.Info("a host name has a new certificate", "host", name, "ca", issuer)
	}
	return err
}

// commitFailure commits why a step failed, and so when there is another attempt.
func (l *Loop) commitFailure(ctx context.Context, step certs.Step, p *certs.Problem) error {
	if ctx.Err() != nil {
		return ctx.Err() // this engine no longer leads; the CA has refused nothing
	}
	l.Logger.Warn("a CA refused a step towards a certificate", "host", step.Name, "ca", step.Issuer, "reason", p.Reason)
	failAccount := func(i *api.Issuer) *api.Issuer { return certs.Unregistered(i, p, time.Now()) }
	if step.Name == "" { // a registration, which isn't for any one name
		return l.changeIssuer(ctx, step.Issuer, failAccount)
	}
	if p.NoAccount { // the CA has lost the account, so it has to be registered again
		if err := l.changeIssuer(ctx, step.Issuer, failAccount); err != nil {
			return err
		}
	}
	return l.changeCertificate(ctx, step.Name, func(c *api.Certificate) (*api.Certificate, error) {
		return certs.Failed(c, step.Issuer, p, time.Now()), nil
	})
}

// changeCertificate commits the row that `to` computes from the current row of a name. If the row has changed in the
// meantime, for example through `orch route retry`, the log refuses it as stale, and `to` is called again.
func (l *Loop) changeCertificate(
	ctx context.Context, name string, to func(*api.Certificate) (*api.Certificate, error),
) error {
	for {
		c := l.Store.View().Certificate(name)
		if c == nil {
			c = &api.Certificate{Name: name}
		}
		c, err := to(c)
		if err != nil {
			return err
		}
		if err := l.propose(ctx, &api.Certify{Certificate: c}); !isStale(err) {
			return err
		}
	}
}

// changeIssuer is changeCertificate for the row of an issuer.
func (l *Loop) changeIssuer(ctx context.Context, id string, to func(*api.Issuer) *api.Issuer) error {
	for {
		if err := l.propose(ctx, &api.Certify{Issuer: to(l.Store.View().Issuer(id))}); !isStale(err) {
			return err
		}
	}
}

func (l *Loop) propose(ctx context.Context, c *api.Certify) error {
	_, err := l.Store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_Certify{Certify: c}})
	return err
}

// isStale reports whether a change was refused because its row has changed.
func isStale(err error) bool {
	var r *state.Refusal
	return errors.As(err, &r) && r.Kind == state.Stale
}
