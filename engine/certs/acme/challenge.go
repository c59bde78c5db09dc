package acme

import (
	"context"
	"errors"
	"net/http"

	"golang.org/x/crypto/acme"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/certs/issuer"
)

// choose returns the challenge whose type is the first in types, or nil. Only the type identifies a challenge: Let's
// Encrypt gives all challenges of a name the same token.
func choose(all []*acme.Challenge, types ...string) *acme.Challenge {
	for _, kind := range types {
		for _, c := range all {
			if c.Type == kind {
				return c
			}
		}
	}
	return nil
}

// Accept implements issuer.CAs.
func (c Client) Accept(ctx context.Context, a issuer.Account, o *api.CertificateOrder) error {
	client, done, err := c.open(a)
	if err != nil {
		return err
	}
	defer done()
	order, err := client.GetOrder(ctx, o.Url)
	if err != nil {
		return orderProblem(err)
	}
	for _, url := range order.AuthzURLs {
		if err := accept(ctx, client, url, o.Challenge); err != nil {
			return orderProblem(err)
		}
	}
	return nil
}

// accept asks the CA to validate one challenge of the authorization at url. A former leader may have done that without
// committing it. Let's Encrypt then validates again or answers with status 409; other CAs refuse the request because
// the challenge isn't pending.
func accept(ctx context.Context, client *acme.Client, url, kind string) error {
	c, err := pendingChallenge(ctx, client, url, kind)
	if err != nil || c == nil {
		return err
	}
	_, err = client.Accept(ctx, c)
	if err == nil {
		return nil
	}
	if refusal, ok := errors.AsType[*acme.Error](err); ok && refusal.StatusCode == http.StatusConflict {
		return nil
	}
	// Any other refusal is harmless if the challenge is no longer pending. If that can't be found out, the refusal
	// counts.
	if c, failure := pendingChallenge(ctx, client, url, kind); c == nil && failure == nil {
		return nil
	}
	return err
}

// pendingChallenge returns the challenge of this type from the authorization at url if both are pending, or else nil.
func pendingChallenge(ctx context.Context, client *acme.Client, url, kind string) (*acme.Challenge, error) {
	authz, err := client.GetAuthorization(ctx, url)
	if err != nil {
		return nil, err
	}
	c := choose(authz.Challenges, kind)
	if c != nil && authz.Status == acme.StatusPending && c.Status == acme.StatusPending {
		return c, nil
	}
	return nil, nil
}

// validation returns the progress of an order's validation, or an error if the CA has given up. A challenge that has an
// error but is still processing will be tried again (RFC 8555, section 8.2), and may keep the error once it is valid.
func validation(ctx context.Context, client *acme.Client, order *acme.Order) (certs.Progress, error) {
	progress := certs.Progress{Validating: true}
	for _, url := range order.AuthzURLs {
		authz, err := client.GetAuthorization(ctx, url)
		if err != nil {
			return certs.Progress{}, orderProblem(err)
		}
		for _, c := range authz.Challenges {
			hasSucceededSince := authz.Status == acme.StatusValid || c.Status == acme.StatusValid
			if c.Error == nil || hasSucceededSince {
				continue
			}
			p := describe(c.Error)
			willRetry := authz.Status == acme.StatusPending && c.Status == acme.StatusProcessing
			if !willRetry {
				p.EndsOrder, p.ChallengeFailed = true, true
				return certs.Progress{}, p
			}
			progress.Reason = p.Reason
		}
	}
	return progress, nil // if the order has failed without such an error, Complete sees that in its status
}
