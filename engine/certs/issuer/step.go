package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// CAs are the certificate authorities that speak ACME. Every call may be repeated if its result was lost. Errors that
// aren't a *certs.Problem are this engine's.
type CAs interface {
	// Register creates the account of a key, or changes the contact of the existing one, and returns its URL.
	Register(ctx context.Context, a Account, email string) (url string, err error)
	// Order orders a certificate. challenges are the types that the cluster can answer, the preferred one first.
	Order(ctx context.Context, a Account, name string, challenges []string) (*api.CertificateOrder, error)
	// Accept asks the CA to validate the challenge of an order. It is no error if the CA has been asked before.
	Accept(ctx context.Context, a Account, o *api.CertificateOrder) error
	// Complete returns the status of an order. Once the name is validated, it has the CA issue the certificate for a
	// request (PKCS #10, DER).
	Complete(ctx context.Context, a Account, o *api.CertificateOrder, request []byte) (certs.Progress, error)
	// Renewal returns when a CA wants a certificate (DER) to be renewed, and after which pause it may be asked again;
	// 0: it doesn't say. It returns nil if the CA has no suggestion.
	Renewal(ctx context.Context, d *api.AcmeDirectory, certificate []byte) (
		w *certs.Window, pause time.Duration, err error)
}

// Account is the cluster's account at a CA.
type Account struct {
	Directory *api.AcmeDirectory // with its MAC key in clear
	Key       *ecdsa.PrivateKey
	URL       string // empty: not registered yet
}

const (
	// stepTimeout limits the time of a step, in case a CA doesn't answer.
	stepTimeout = 2 * time.Minute
	// retryPause is the pause before a step is repeated that failed on this engine.
	retryPause = 5 * time.Second
)

// take takes a step and commits its outcome. It returns a pause before the step may be repeated.
//
// A *certs.Problem is a failure at the CA. It is committed, so that its backoff holds for every leader. Any other error
// is this engine's own, and is only logged. A stale commit needs neither, as the loop plans again.
func (l *Loop) take(ctx context.Context, step certs.Step) (pause time.Duration) {
	pause, err := l.attempt(ctx, step)
	if p, ok := errors.AsType[*certs.Problem](err); ok {
		err = l.commitFailure(ctx, step, p)
	}
	if err != nil && ctx.Err() == nil && !isStale(err) {
		l.Logger.Warn("cannot take a step towards a certificate; retrying", "host", step.Name, "ca", step.Issuer,
			"error", err)
		return retryPause
	}
	return pause
}

// attempt takes a step within stepTimeout.
func (l *Loop) attempt(ctx context.Context, step certs.Step) (pause time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	switch step.Kind {
	case certs.Create:
		err = l.createIssuer(ctx, step.Issuer)
	case certs.Register:
		err = l.register(ctx, step.Issuer)
	case certs.Sign:
		err = l.sign(ctx, step.Name)
	case certs.Order:
		err = l.order(ctx, step)
	case certs.Publish:
		err = l.publish(ctx, step)
	case certs.Await:
		pause, err = l.await(ctx, step)
	case certs.Accept:
		err = l.accept(ctx, step)
	case certs.Complete:
		pause, err = l.complete(ctx, step)
	case certs.Withdraw:
		err = l.withdraw(ctx, step.Name)
	case certs.Rotate:
		err = l.rotate(ctx)
	default:
		err = fmt.Errorf("unknown kind of step %d", step.Kind)
	}
	return pause, err
}

// createIssuer commits a new issuer with its key. For a public CA, that is the key of the cluster's account, which
// is committed before it is registered so that no account is lost. The cluster's own CA also gets its root certificate.
func (l *Loop) createIssuer(ctx context.Context, id string) error {
	if l.Store.View().Issuer(id) != nil {
		return nil // it was created after this step was planned
	}
	i := &api.Issuer{Id: id}
	key, err := ca.NewKey()
	if err != nil {
		return err
	}
	if id == api.TLSInternal {
		if i.Certificate, err = newRoot(key, l.Store.View().Cluster().GetName(), time.Now()); err != nil {
			return err
		}
	}
	if i.Key, err = l.sealKey(state.IssuerKey(id), key); err != nil {
		return err
	}
	return l.propose(ctx, &api.Certify{Issuer: i})
}

func (l *Loop) register(ctx context.Context, id string) error {
	v := l.Store.View()
	a, err := l.account(v, id)
	if err != nil {
		return err
	}
	email := v.RouteSettings().GetEmail()
	url, err := l.CAs.Register(ctx, a, email)
	if err != nil {
		return err
	}
	l.Logger.Info("the cluster has an account at a CA", "ca", id, "account", url)
	return l.changeIssuer(ctx, id, func(i *api.Issuer) *api.Issuer { return certs.Registered(i, url, email) })
}

// sign issues a certificate from the cluster's own CA, which needs no order.
func (l *Loop) sign(ctx context.Context, name string) error {
	i := l.Store.View().Issuer(api.TLSInternal)
	signer, err := l.openKey(state.IssuerKey(i.GetId()), i.GetKey())
	if err != nil {
		return err
	}
	key, err := ca.NewKey()
	if err != nil {
		return err
	}
	leaf, err := signLeaf(i.Certificate, signer, name, &key.PublicKey, time.Now())
	if err != nil {
		return err
	}
	sealed, err := l.sealKey(state.CertificateKey(name), key)
	if err != nil {
		return err
	}
	return l.commitCertificate(ctx, name, i.Id, [][]byte{leaf}, sealed)
}

// order orders a certificate. Its key is committed with the order, before the CA gets to know it.
func (l *Loop) order(ctx context.Context, step certs.Step) error {
	v := l.Store.View()
	a, err := l.account(v, step.Issuer)
	if err != nil {
		return err
	}
	key, err := ca.NewKey()
	if err != nil {
		return err
	}
	sealed, err := l.sealKey(state.CertificateKey(step.Name), key)
	if err != nil {
		return err
	}
	challenges := certs.Challenges(v.RouteSettings(), step.Name, v.Certificate(step.Name))
	o, err := l.CAs.Order(ctx, a, step.Name, challenges)
	if err != nil {
		return err
	}
	o.Issuer, o.Key = step.Issuer, sealed
	return l.changeCertificate(ctx, step.Name, func(c *api.Certificate) (*api.Certificate, error) {
		return certs.Ordered(c, o, time.Now()), nil
	})
}

func (l *Loop) accept(ctx context.Context, step certs.Step) error {
	v := l.Store.View()
	o := v.Certificate(step.Name).GetOrder()
	if o == nil || o.Issuer != step.Issuer || o.AcceptedAt != nil {
		return nil // the step was planned before the order changed
	}
	a, err := l.account(v, step.Issuer)
	if err != nil {
		return err
	}
	if err := l.CAs.Accept(ctx, a, o); err != nil {
		return err
	}
	return l.changeCertificate(ctx, step.Name, func(c *api.Certificate) (*api.Certificate, error) {
		return certs.Accepted(c, time.Now()), nil
	})
}

// complete polls an order once, and commits its certificate if that is issued. Otherwise it returns the pause before
// the next poll.
func (l *Loop) complete(ctx context.Context, step certs.Step) (pause time.Duration, err error) {
	v := l.Store.View()
	o := v.Certificate(step.Name).GetOrder()
	if o == nil || o.Issuer != step.Issuer {
		return 0, nil // the order was dropped or replaced meanwhile
	}
	a, err := l.account(v, step.Issuer)
	if err != nil {
		return 0, err
	}
	key, err := l.openKey(state.CertificateKey(step.Name), o.Key)
	if err != nil {
		return 0, err
	}
	request, err := x509.CreateCertificateRequest(rand.Reader,
		&x509.CertificateRequest{DNSNames: []string{step.Name}}, key)
	if err != nil {
		return 0, err
	}
	progress, err := l.CAs.Complete(ctx, a, o, request)
	if err != nil {
		return 0, err
	}
	if len(progress.Chain) > 0 {
		return 0, l.commitCertificate(ctx, step.Name, step.Issuer, progress.Chain, o.Key)
	}
	pause, err = certs.Polled(o, progress, time.Now())
	if err != nil {
		return pause, err
	}
	// A CA that retries a failed validation says why it has failed. That is stored for the status.
	if progress.Reason == o.ValidationError {
		return pause, nil // there is nothing new to commit
	}
	return pause, l.changeCertificate(ctx, step.Name, func(c *api.Certificate) (*api.Certificate, error) {
		return certs.Retrying(c, progress.Reason), nil
	})
}

// account returns the cluster's account at a CA, with the keys in clear.
func (l *Loop) account(v state.View, id string) (Account, error) {
	i := v.Issuer(id)
	a := Account{URL: i.GetAccount()}
	// An issuer's id is the URL of its directory. Should the settings have it twice, the last entry counts.
	for _, d := range state.WithRouteDefaults(v.RouteSettings()).Directories {
		if d.Url != id {
			continue
		}
		a.Directory = &api.AcmeDirectory{Url: d.Url, Roots: d.Roots, KeyId: d.KeyId}
		if len(d.MacKey) > 0 {
			mac, err := l.Key.Open(state.BindingKey(id), d.MacKey)
			if err != nil {
				return a, err
			}
			a.Directory.MacKey = mac
		}
	}
	if a.Directory == nil {
		return a, fmt.Errorf("the CA %s is no longer in the settings", id)
	}
	key, err := l.openKey(state.IssuerKey(id), i.GetKey())
	a.Key = key
	return a, err
}

func (l *Loop) sealKey(name string, key *ecdsa.PrivateKey) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return l.Key.Seal(name, der)
}

func (l *Loop) openKey(name string, sealed []byte) (*ecdsa.PrivateKey, error) {
	der, err := l.Key.Open(name, sealed)
	if err != nil {
		return nil, err
	}
	return ca.ParseKey(der)
}
