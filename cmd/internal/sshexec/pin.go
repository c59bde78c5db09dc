package sshexec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/crypto/ssh"
)

// keyTypes are the types of host key that hostkey= can pin.
var keyTypes = []string{
	ssh.KeyAlgoED25519, ssh.KeyAlgoECDSA256, ssh.KeyAlgoECDSA384, ssh.KeyAlgoECDSA521, ssh.KeyAlgoRSA,
}

// errNoKeyType reports that a host has no key for the requested algorithms.
var errNoKeyType = errors.New("the host has no key of the requested types")

// pinError reports that a host presented only keys other than the pinned one. The system's ssh is not tried then.
type pinError struct {
	address string
	pinned  string
	seen    []ssh.PublicKey
}

func (e *pinError) Error() string {
	var keys []string
	for _, key := range e.seen {
		keys = append(keys, fmt.Sprintf("%s (%s)", ssh.FingerprintSHA256(key), kind(key)))
	}
	return fmt.Sprintf("%s has the host key %s, and hostkey=%s pins a different one: someone may be intercepting the "+
		"connection; if the host was reinstalled, correct the inventory",
		e.address, strings.Join(keys, " and "), e.pinned)
}

// untried returns the algorithms of the key types that the host has not presented yet.
func (e *pinError) untried() []string {
	var algorithms []string
	for _, keyType := range keyTypes {
		if slices.ContainsFunc(e.seen, func(key ssh.PublicKey) bool { return key.Type() == keyType }) {
			continue
		}
		if keyType == ssh.KeyAlgoRSA { // as an algorithm, that name means SHA-1, which OpenSSH has disabled
			algorithms = append(algorithms, ssh.KeyAlgoRSASHA512, ssh.KeyAlgoRSASHA256)
		} else {
			algorithms = append(algorithms, keyType)
		}
	}
	return algorithms
}

// tryKeyTypes calls connect with nil, and again with other host key algorithms for as long as the host presents a key
// that is not the pinned one. A fingerprint does not reveal its key's type, and a host presents one key per connection.
func tryKeyTypes(connect func(algorithms []string) error) error {
	err := connect(nil)
	var all *pinError
	if !errors.As(err, &all) {
		return err
	}
	for range keyTypes {
		algorithms := all.untried()
		if len(algorithms) == 0 {
			break
		}
		err := connect(algorithms)
		if errors.Is(err, errNoKeyType) {
			break
		}
		var next *pinError
		if !errors.As(err, &next) {
			return err
		}
		all.seen = append(all.seen, next.seen...)
	}
	return all
}
