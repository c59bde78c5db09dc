// Package sops reads the values of secrets from files that age or SOPS has encrypted for a stack. Each stack has
// a key of its own, so that whoever may only deploy one stack can't read the files of another. Errors never contain
// values.
package sops

import (
	"bytes"
	"crypto/hkdf"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"orch/engine/security/seal"
)

// Key is the private key of a stack.
type Key struct{ identity *age.X25519Identity }

// KeyOf derives a stack's key from the cluster's data key (RFC 5869). So it exists before the stack does, and is in
// every backup.
func KeyOf(data seal.Key, stack string) Key {
	scalar := must(hkdf.Key(sha256.New, data[:], nil, "orch age "+stack, 32))
	return Key{must(age.ParseX25519Identity(strings.ToUpper(bech32("age-secret-key-", scalar))))}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err) // any 32 bytes are a key
	}
	return v
}

// Recipient returns the public key, "age1...".
func (k Key) Recipient() string { return k.identity.Recipient().String() }

// Value returns the value at a path such as "db.password" in a file of SOPS or, without a path, the content of a file
// of age (https://age-encryption.org/v1), armored or not.
func (k Key) Value(file []byte, path string) ([]byte, error) {
	if path != "" {
		return k.decryptSOPS(file, path)
	}
	return k.decryptAge(file)
}

func (k Key) decryptAge(file []byte) ([]byte, error) {
	var in io.Reader = bytes.NewReader(file)
	if bytes.HasPrefix(bytes.TrimSpace(file), []byte(armor.Header)) {
		in = armor.NewReader(in)
	}
	out, err := age.Decrypt(in, k.identity)
	if _, other := errors.AsType[*age.NoIdentityMatchError](err); other {
		return nil, k.notAmongRecipients()
	}
	if err != nil {
		return nil, fmt.Errorf("it is corrupt: %w", err)
	}
	return io.ReadAll(out)
}

func (k Key) notAmongRecipients() error {
	return fmt.Errorf("it is not encrypted for this stack in this cluster: add the recipient %s", k.Recipient())
}
