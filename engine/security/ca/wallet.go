package ca

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Credentials are the key and certificate of a node or an operator, and the CAs that it trusts. All
// certificates are DER.
type Credentials struct {
	Key         *ecdsa.PrivateKey
	Certificate []byte // nil: none yet
	Roots       [][]byte
	Bridges     [][]byte // newer roots, signed by older ones; see Authority.Bridge
	Engines     []string // node ids of the known engines, whose certificates are accepted after they have expired
}

// Wallet holds the credentials for new connections. They can be replaced at any time. All methods may be
// called concurrently.
type Wallet struct {
	mu    sync.RWMutex
	creds Credentials
	pair  *tls.Certificate // immutable, only replaced; empty if there is no certificate
	leaf  *x509.Certificate
	roots *x509.CertPool
	// leaderTime is a reading of the leader's clock, and leaderTimeAt is when it arrived here.
	leaderTime, leaderTimeAt time.Time

	trusted  context.Context // see WhileTrusted; nil until that is called
	distrust context.CancelFunc
}

// NewWallet returns a wallet with credentials. After an error, the wallet is empty.
func NewWallet(c Credentials) (*Wallet, error) {
	w := &Wallet{}
	return w, w.Set(c)
}

// Set replaces the credentials. After an error, the old ones stay.
func (w *Wallet) Set(c Credentials) error {
	if w.holds(c) {
		return nil // an engine gets its membership every second, and needn't parse the same certificates again
	}
	roots := x509.NewCertPool()
	for _, der := range c.Roots {
		root, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("the CA's certificate can't be read: %w", err)
		}
		roots.AddCert(undated(root))
	}
	pair := &tls.Certificate{}
	var leaf *x509.Certificate
	if c.Certificate != nil {
		var err error
		if leaf, err = x509.ParseCertificate(c.Certificate); err != nil {
			return fmt.Errorf("the certificate can't be read: %w", err)
		}
		if c.Key == nil || !c.Key.PublicKey.Equal(leaf.PublicKey) {
			return errors.New("the certificate does not match the key")
		}
		pair = &tls.Certificate{PrivateKey: c.Key, Leaf: leaf, Certificate: [][]byte{c.Certificate}}
		// For peers that trust another root of this cluster.
		pair.Certificate = append(append(pair.Certificate, c.Bridges...), c.Roots...)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	isDropped := func(old []byte) bool {
		return !slices.ContainsFunc(c.Roots, func(root []byte) bool { return bytes.Equal(root, old) })
	}
	if w.trusted != nil && slices.ContainsFunc(w.creds.Roots, isDropped) {
		w.distrust()
		w.trusted = nil
	}
	w.creds = c
	w.pair = pair
	w.leaf = leaf
	w.roots = roots
	return nil
}

// WhileTrusted returns a context that ends when one of the present roots is dropped. A connection that rests on its
// peer's certificate alone has to end with it. Call it before that certificate is verified.
func (w *Wallet) WhileTrusted() context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.trusted == nil {
		w.trusted, w.distrust = context.WithCancel(context.Background())
	}
	return w.trusted
}

// holds reports whether Set has stored these credentials already.
func (w *Wallet) holds(c Credentials) bool {
	w.mu.RLock()
	defer w.mu.RUnlock()
	if w.pair == nil {
		return false // nothing was stored yet
	}
	held := w.creds
	hasSameIdentity := c.Key == held.Key && bytes.Equal(c.Certificate, held.Certificate)
	hasSameAuthorities := slices.EqualFunc(c.Roots, held.Roots, bytes.Equal) &&
		slices.EqualFunc(c.Bridges, held.Bridges, bytes.Equal)
	return hasSameIdentity && hasSameAuthorities && slices.Equal(c.Engines, held.Engines)
}

// Credentials returns the current credentials.
func (w *Wallet) Credentials() Credentials {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.creds
}

// Leaf returns the current certificate, or nil if there is none.
func (w *Wallet) Leaf() *x509.Certificate {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.leaf
}
