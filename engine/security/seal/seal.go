// Package seal encrypts secrets, and the CA's key, before they enter the log. Only the engines have the
// cluster's data key, which is never in the log. A Key may be used concurrently.
package seal

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"

	"golang.org/x/crypto/chacha20poly1305"
)

// Key is the cluster's data key.
type Key [32]byte

// NewKey returns a random data key.
func NewKey() Key {
	var k Key
	if _, err := rand.Read(k[:]); err != nil {
		panic(err) // without randomness, no key is safe
	}
	return k
}

// KeyOf returns b, which must have 32 bytes, as a key.
func KeyOf(b []byte) (Key, error) {
	var k Key
	if len(b) != len(k) {
		return k, fmt.Errorf("a data key has %d bytes, not %d", len(k), len(b))
	}
	copy(k[:], b)
	return k, nil
}

// Seal encrypts value with XChaCha20-Poly1305. The result is a random nonce, followed by the ciphertext.
// name is authenticated with it, so that one secret's value can't be substituted for another's.
func (k Key) Seal(name string, value []byte) ([]byte, error) {
	aead, err := chacha20poly1305.NewX(k[:])
	if err != nil {
		return nil, err
	}
	nonce := make([]byte, aead.NonceSize(), aead.NonceSize()+len(value)+aead.Overhead())
	if _, err := rand.Read(nonce); err != nil {
		return nil, err
	}
	return aead.Seal(nonce, nonce, value, []byte(name)), nil
}

// Open decrypts the result of Seal for the same name.
func (k Key) Open(name string, sealed []byte) ([]byte, error) {
	aead, err := chacha20poly1305.NewX(k[:])
	if err != nil {
		return nil, err
	}
	if len(sealed) < aead.NonceSize() {
		return nil, fmt.Errorf("secret %q is corrupt", name)
	}
	value, err := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], []byte(name))
	if err != nil {
		return nil, fmt.Errorf("cannot decrypt secret %q: it was sealed with another data key", name)
	}
	return value, nil
}

// Digest returns the first 128 bits of a keyed SHA-256 of a value, in hex. It identifies the value without revealing
// it.
func (k Key) Digest(name string, value []byte) string {
	m := hmac.New(sha256.New, k[:])
	m.Write([]byte(name))
	m.Write([]byte{0})
	m.Write(value)
	return hex.EncodeToString(m.Sum(nil))[:32]
}
