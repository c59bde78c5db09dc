package clients

import (
	"context"
	"crypto/ecdsa"
	"net/http"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/ca"
)

// renewer is a connect.Interceptor that renews the operator's certificate when the cluster reports that it has expired
// or that the CA was rotated.
type renewer struct {
	name    string // of the context
	saved   *Context
	engines *knownEngines
	key     *ecdsa.PrivateKey
	wallet  *ca.Wallet
	http    *http.Client
	client  Cluster // without this interceptor

	mu       sync.Mutex
	accepted bool // the cluster accepted the certificate
}

// isHalfExpired reports whether the certificate is past half of its lifetime.
func (r *renewer) isHalfExpired() bool { return ca.IsDue(r.wallet.Leaf(), 0.5, time.Now()) }

// renew gets a new certificate and saves it in the context. A context from a file or from $ORCH_CONTEXT_DATA is never
// written, so its new certificate only lasts for this command.
func (r *renewer) renew(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	csr, err := ca.Request(r.key)
	if err != nil {
		return err
	}
	creds, err := Call(ctx, r.client.RenewOperator, &api.RenewOperatorRequest{Csr: csr})
	if err != nil {
		return err
	}
	if err := r.wallet.Set(walletCredentials(r.key, creds)); err != nil {
		return err
	}
	r.http.CloseIdleConnections() // they authenticated with the old certificate
	// The context keeps the addresses that only it knows.
	creds.Engines = nextEngines(r.engines.peers(), creds.Engines)
	if next, err := NewContext(creds, []byte(r.saved.Key)); err == nil && !IsGivenContext(r.name) {
		_ = WriteContext(r.name, next) // the next command retries
	}
	return nil
}

// walletCredentials returns an operator's key and credentials as a ca.Wallet takes them.
func walletCredentials(key *ecdsa.PrivateKey, creds *api.OperatorCredentials) ca.Credentials {
	c := ca.Credentials{Key: key, Certificate: creds.Certificate, Roots: creds.Roots, Bridges: creds.Bridges}
	for _, e := range creds.Engines {
		c.Engines = append(c.Engines, e.NodeId)
	}
	return c
}

// renewAfter renews the certificate if err, the result of a request, demands it. It reports whether the request should
// be repeated.
func (r *renewer) renewAfter(ctx context.Context, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if apiconnect.ReasonOf(err) == api.ReasonRenew {
		return r.renew(ctx) == nil
	}
	r.accepted = r.accepted || err == nil
	return false
}

// WrapUnary implements connect.Interceptor: it repeats a request after a renewal.
func (r *renewer) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, request connect.AnyRequest) (connect.AnyResponse, error) {
		out, err := next(ctx, request)
		if r.renewAfter(ctx, err) {
			return next(ctx, request)
		}
		return out, err
	}
}

// WrapStreamingClient implements connect.Interceptor. A stream can't be repeated, so a small request checks the
// certificate first.
func (r *renewer) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		r.mu.Lock()
		accepted := r.accepted
		r.mu.Unlock()
		if !accepted {
			_, err := Call(ctx, r.client.Info, &api.InfoRequest{})
			r.renewAfter(ctx, err)
		}
		return next(ctx, spec)
	}
}

// WrapStreamingHandler implements connect.Interceptor.
func (r *renewer) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}
