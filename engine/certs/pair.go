package certs

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
)

// Pair is a certificate chain with the private key of its first certificate.
type Pair struct {
	Leaf  *x509.Certificate
	Chain [][]byte // DER; each certificate is followed by its issuer's
	Key   []byte   // PKCS #8, DER
}

// The reasons why two files are no pair. None quotes anything from them.
var (
	errNoCertificate = errors.New("has no certificate in PEM format")
	errNoKey         = errors.New("has no private key in PEM format")
	errEncryptedKey  = errors.New("has a private key that is encrypted with a passphrase")
	errWeakKey       = errors.New("has a private key that is too short for TLS")
	errMismatch      = errors.New("the key doesn't belong to the certificate")
)

// ParsePair reads a pair from two PEM files, which may be the same. The certificates may be in any order. Whatever else
// a file has is left out, so that no key ever becomes a part of the chain, which every client gets.
func ParsePair(chainFile, keyFile []byte) (*Pair, error) {
	certificates, unreadable := certificatesIn(chainFile)
	if len(certificates) == 0 {
		return nil, errNoCertificate
	}
	keys, err := keysIn(keyFile)
	if err != nil {
		return nil, err
	}
	for _, leaf := range certificates {
		i := slices.IndexFunc(keys, func(key crypto.Signer) bool { return isKeyOf(key, leaf) })
		if i < 0 {
			continue
		}
		if isWeak(keys[i]) {
			return nil, errWeakKey
		}
		key, err := x509.MarshalPKCS8PrivateKey(keys[i])
		if err != nil {
			return nil, errNoKey
		}
		return &Pair{Leaf: leaf, Chain: append(orderChain(leaf, certificates), unreadable...), Key: key}, nil
	}
	return nil, errMismatch
}

// Files returns the chain and the key in PEM format.
func (p *Pair) Files() (chain, key []byte) {
	for _, der := range p.Chain {
		chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return chain, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: p.Key})
}

// Covers reports whether clients accept the certificate for a route's host name, which may be a wildcard.
func (p *Pair) Covers(name string) bool {
	if strings.HasPrefix(name, "*.") {
		return slices.ContainsFunc(p.Leaf.DNSNames, func(own string) bool { return strings.EqualFold(own, name) })
	}
	return p.Leaf.VerifyHostname(name) == nil
}

func pemBlocks(file []byte) (all []*pem.Block) {
	file = bytes.TrimPrefix(file, []byte("\uFEFF")) // a byte order mark would hide the first block
	for {
		var block *pem.Block
		block, file = pem.Decode(file)
		if block == nil {
			return all
		}
		all = append(all, block)
	}
}

// certificatesIn returns the certificates of a PEM file. Go can't read some old ones that clients still accept as
// issuers, such as those with a negative serial number.
func certificatesIn(file []byte) (all []*x509.Certificate, unreadable [][]byte) {
	for _, block := range pemBlocks(file) {
		c, err := x509.ParseCertificate(block.Bytes)
		if err == nil {
			all = append(all, c)
		} else if block.Type == "CERTIFICATE" && parseKey(block.Bytes) == nil {
			unreadable = append(unreadable, block.Bytes)
		}
	}
	return all, unreadable
}

// keysIn returns the private keys of a PEM file, or why it has none.
func keysIn(file []byte) ([]crypto.Signer, error) {
	var all []crypto.Signer
	reason := errNoKey
	for _, block := range pemBlocks(file) {
		if block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != "" { // RFC 7468, and RFC 1421
			reason = errEncryptedKey
		} else if key := parseKey(block.Bytes); key != nil {
			all = append(all, key)
		}
	}
	if len(all) == 0 {
		return nil, reason
	}
	return all, nil
}

// parseKey returns a private key of any common format, or nil.
func parseKey(der []byte) crypto.Signer {
	if key, err := x509.ParsePKCS8PrivateKey(der); err == nil {
		signer, _ := key.(crypto.Signer)
		return signer
	}
	if key, err := x509.ParseECPrivateKey(der); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return key
	}
	return nil
}

func isKeyOf(key crypto.Signer, c *x509.Certificate) bool {
	public, ok := key.Public().(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(c.PublicKey)
}

// isWeak reports whether crypto/tls refuses to sign with a key.
func isWeak(key crypto.Signer) bool {
	switch key := key.(type) {
	case *rsa.PrivateKey:
		return key.N.BitLen() < 1024
	case *ecdsa.PrivateKey:
		return key.Params().BitSize < 256
	}
	return false
}

// orderChain returns the leaf and then each issuer in turn, without duplicates. The other certificates follow in their
// order, as a client may need a cross-signed one.
func orderChain(leaf *x509.Certificate, all []*x509.Certificate) [][]byte {
	chain := [][]byte{leaf.Raw}
	isInChain := func(c *x509.Certificate) bool {
		return slices.ContainsFunc(chain, func(der []byte) bool { return bytes.Equal(der, c.Raw) })
	}
	for last := leaf; ; {
		i := slices.IndexFunc(all, func(c *x509.Certificate) bool {
			return bytes.Equal(c.RawSubject, last.RawIssuer) && !isInChain(c)
		})
		if i < 0 {
			break
		}
		last = all[i]
		chain = append(chain, last.Raw)
	}
	for _, c := range all {
		if !isInChain(c) {
			chain = append(chain, c.Raw)
		}
	}
	return chain
}
