package testca

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"path"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// boulder behaves like Let's Encrypt's CA. It was written from github.com/letsencrypt/boulder at commit 2d00c8e27; each
// function names its source there. An order has one name. Rate limits, CAA, expiry and renewal information are left
// out.
type boulder struct {
	validator   validator
	exclusive   bool // see BoulderExclusive
	root        *x509.Certificate
	key         *ecdsa.PrivateKey
	validations sync.WaitGroup

	mu             sync.Mutex
	nonces         map[string]bool             // unused ones
	accounts       map[string]*jose.JSONWebKey // by thumbprint, which is also the account's id
	orders         map[string]*order           // by id
	authorizations map[string]*authorization   // by id
	responses      []string                    // the type of each challenge that a client has responded to
}

// request is a request whose signature was verified.
type request struct {
	*http.Request
	key     *jose.JSONWebKey
	account string
	payload []byte // empty: POST-as-GET
}

func (r request) url(path string) string { return "https://" + r.Host + path }

type object = map[string]any

// problem is an error document (probs/probs.go).
type problem struct {
	Status int    `json:"status"`
	Type   string `json:"type"`
	Detail string `json:"detail"`
}

func newProblem(status int, kind, detail string) *problem {
	return &problem{status, "urn:ietf:params:acme:error:" + kind, detail}
}

func (c *CA) boulder(v validator, exclusive bool) (http.Handler, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	root := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Test Root"}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	if c.Root, err = x509.CreateCertificate(rand.Reader, root, root, key.Public(), key); err != nil {
		return nil, err
	}
	if root, err = x509.ParseCertificate(c.Root); err != nil {
		return nil, err
	}
	b := &boulder{
		validator: v, exclusive: exclusive, root: root, key: key, nonces: map[string]bool{},
		accounts: map[string]*jose.JSONWebKey{}, orders: map[string]*order{},
		authorizations: map[string]*authorization{},
	}
	c.front = b
	return b.handler(), nil
}

// handler routes the requests of ACME. It verifies each POST, and handles it with b.mu held.
func (b *boulder) handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+directory, func(w http.ResponseWriter, r *http.Request) {
		url := request{Request: r}.url
		reply(w, http.StatusOK, object{
			"newNonce": url("/nonce"), "newAccount": url(NewAccount), "newOrder": url(NewOrder),
			"meta": object{"termsOfService": url("/terms")},
		})
	})
	mux.HandleFunc("HEAD /nonce", func(w http.ResponseWriter, _ *http.Request) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.addNonce(w)
	})
	for pattern, handle := range map[string]func(http.ResponseWriter, request) *problem{
		NewAccount: b.newAccount, "/account/{id}": b.account,
		NewOrder: b.newOrder, "/order/{id}": b.order, "/finalize/{id}": b.finalize, "/cert/{id}": b.certificate,
		"/authz/{id}": b.authorization, challenges + "{id}/{type}": b.challenge,
	} {
		mux.HandleFunc("POST "+pattern, func(w http.ResponseWriter, r *http.Request) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.addNonce(w)
			signed, p := b.verify(r)
			if p == nil {
				p = handle(w, signed)
			}
			if p != nil {
				reply(w, p.Status, p)
			}
		})
	}
	return mux
}

func reply(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	if status >= http.StatusBadRequest {
		w.Header().Set("Content-Type", "application/problem+json")
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may be gone
}

func (b *boulder) addNonce(w http.ResponseWriter) {
	nonce := rand.Text()
	b.nonces[nonce] = true
	w.Header().Set("Replay-Nonce", nonce)
}

// verify checks the signature and the nonce of a request (RFC 8555, section 6).
func (b *boulder) verify(r *http.Request) (request, *problem) {
	signed := request{Request: r}
	body, _ := io.ReadAll(r.Body) // an incomplete one can't be parsed
	jws, err := jose.ParseSignedJSON(string(body), []jose.SignatureAlgorithm{jose.ES256, jose.RS256})
	if err != nil {
		return signed, newProblem(http.StatusBadRequest, "malformed", err.Error())
	}
	header := jws.Signatures[0].Protected
	signed.key = b.accounts[path.Base(header.KeyID)]
	if r.URL.Path == NewAccount {
		signed.key = header.JSONWebKey
	}
	if signed.key == nil {
		return signed, newProblem(http.StatusBadRequest, "accountDoesNotExist", "no such account")
	}
	if signed.payload, err = jws.Verify(signed.key); err != nil {
		return signed, newProblem(http.StatusBadRequest, "malformed", err.Error())
	}
	if !b.nonces[header.Nonce] {
		return signed, newProblem(http.StatusBadRequest, "badNonce", "invalid nonce")
	}
	delete(b.nonces, header.Nonce)
	thumbprint, _ := signed.key.Thumbprint(crypto.SHA256) // the key has just verified a signature
	signed.account = base64.RawURLEncoding.EncodeToString(thumbprint)
	return signed, nil
}

// newAccount creates an account, or returns the one that the key already has (wfe2/wfe.go, NewAccount).
func (b *boulder) newAccount(w http.ResponseWriter, r request) *problem {
	status := http.StatusOK
	if b.accounts[r.account] == nil {
		var body struct{ TermsOfServiceAgreed bool }
		if json.Unmarshal(r.payload, &body) != nil || !body.TermsOfServiceAgreed {
			return newProblem(http.StatusBadRequest, "malformed", "the terms of service were not accepted")
		}
		b.accounts[r.account], status = r.key, http.StatusCreated
	}
	w.Header().Set("Location", r.url("/account/"+r.account))
	reply(w, status, object{"status": "valid"})
	return nil
}

func (b *boulder) account(w http.ResponseWriter, _ request) *problem {
	reply(w, http.StatusOK, object{"status": "valid"})
	return nil
}
