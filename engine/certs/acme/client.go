package acme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"golang.org/x/crypto/acme"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/certs/issuer"
)

const (
	// requestTimeout limits how long a CA may take for one request.
	requestTimeout = 30 * time.Second
	// issueTimeout is how long a call waits for a certificate. A later call gets one that takes longer.
	issueTimeout = 20 * time.Second
	// maxNonceRetries is how often a request is repeated because the CA doesn't accept its nonce.
	maxNonceRetries = 8
)

// Client asks CAs. It implements issuer.CAs and may be used concurrently.
type Client struct {
	UserAgent string // such as "orch/1.2"
}

// open returns a client for an account, and a function that closes its connections.
func (c Client) open(a issuer.Account) (*acme.Client, func(), error) {
	client, done, err := connect(a.Directory)
	if err != nil {
		return nil, nil, err
	}
	return &acme.Client{
		Key: a.Key, DirectoryURL: a.Directory.Url, KID: acme.KeyID(a.URL), UserAgent: c.UserAgent,
		HTTPClient: client,
		// The library calls this for the statuses 429 and 5xx, and for 400 only if the nonce was refused. Only the
		// nonce is retried here; a result of 0 means no retry. Package certs decides when to repeat other failures.
		RetryBackoff: func(n int, _ *http.Request, r *http.Response) time.Duration {
			if r.StatusCode == http.StatusBadRequest && n <= maxNonceRetries {
				return time.Millisecond
			}
			return 0
		},
	}, done, nil
}

// connect returns an HTTP client for a CA, and a function that closes its connections.
func connect(d *api.AcmeDirectory) (*http.Client, func(), error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if d.Roots != "" {
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM([]byte(d.Roots)) {
			return nil, nil, &certs.Problem{Reason: "its root certificates in the settings are invalid"}
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	return &http.Client{Transport: transport, Timeout: requestTimeout}, transport.CloseIdleConnections, nil
}

// Register implements issuer.CAs. It accepts the CA's terms of service.
func (c Client) Register(ctx context.Context, a issuer.Account, email string) (string, error) {
	client, done, err := c.open(a)
	if err != nil {
		return "", err
	}
	defer done()
	account := &acme.Account{}
	if email != "" {
		account.Contact = []string{"mailto:" + email}
	}
	if a.Directory.KeyId != "" {
		account.ExternalAccountBinding = &acme.ExternalAccountBinding{KID: a.Directory.KeyId, Key: a.Directory.MacKey}
	}
	_, err = client.Register(ctx, account, acme.AcceptTOS)
	// The contact has changed, or a former leader has registered the key. Register has set KID to the account's URL.
	if errors.Is(err, acme.ErrAccountAlreadyExists) {
		account.URI = string(client.KID)
		_, err = client.UpdateReg(ctx, account)
	}
	return string(client.KID), problem(err)
}

// Order implements issuer.CAs.
func (c Client) Order(
	ctx context.Context, a issuer.Account, name string, challenges []string,
) (*api.CertificateOrder, error) {
	client, done, err := c.open(a)
	if err != nil {
		return nil, err
	}
	defer done()
	order, err := client.AuthorizeOrder(ctx, acme.DomainIDs(name))
	if err != nil {
		return nil, problem(err)
	}
	o := &api.CertificateOrder{Url: order.URI}
	// An order has one name, and so one authorization. If that needs no proof, o.Token stays empty.
	for _, url := range order.AuthzURLs {
		authz, err := client.GetAuthorization(ctx, url)
		if err != nil {
			return nil, problem(err)
		}
		if authz.Status != acme.StatusPending {
			continue // a proof from an earlier order still counts
		}
		chosen := choose(authz.Challenges, challenges...)
		if chosen == nil {
			return nil, &certs.Problem{Reason: fmt.Sprintf("for %s, it doesn't offer %s", name,
				strings.Join(challenges, " or "))}
		}
		o.Token, o.Challenge = chosen.Token, chosen.Type
		// Despite its name, this returns the key authorization, from which the answers to all types are derived.
		if o.Authorization, err = client.HTTP01ChallengeResponse(chosen.Token); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// Complete implements issuer.CAs.
func (c Client) Complete(
	ctx context.Context, a issuer.Account, o *api.CertificateOrder, request []byte,
) (certs.Progress, error) {
	client, done, err := c.open(a)
	if err != nil {
		return certs.Progress{}, err
	}
	defer done()
	order, err := client.GetOrder(ctx, o.Url)
	if err != nil {
		return certs.Progress{}, orderProblem(err)
	}
	const wholeChain = true
	var chain [][]byte
	switch order.Status {
	case acme.StatusPending:
		return validation(ctx, client, order)
	case acme.StatusReady: // the name is validated, and the CA waits for the certificate request
		ctx, cancel := context.WithTimeout(ctx, issueTimeout)
		defer cancel()
		chain, _, err = client.CreateCertFromOrder(ctx, order, request, wholeChain)
		if ctx.Err() != nil {
			return certs.Progress{}, nil // a slow CA hasn't failed; the next call continues from the order's status
		}
	case acme.StatusProcessing:
		return certs.Progress{}, nil // the CA is issuing the certificate
	case acme.StatusValid:
		chain, err = client.FetchCert(ctx, order.CertURL, wholeChain)
	default: // the order has failed; a failed challenge explains that better than the order does
		if _, err := validation(ctx, client, order); err != nil {
			return certs.Progress{}, err // the CA's reason
		}
		err = &acme.OrderError{Status: order.Status, Problem: order.Error}
	}
	return certs.Progress{Chain: chain}, orderProblem(err)
}
