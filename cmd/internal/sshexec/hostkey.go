package sshexec

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/skeema/knownhosts"
	"golang.org/x/crypto/ssh"
	xknownhosts "golang.org/x/crypto/ssh/knownhosts"

	"orch/internal/shellwords"
)

// hostKeys decides which keys of hosts to accept. There is no option to accept
// any key.
type hostKeys struct {
	acceptNew bool

	mu sync.Mutex // guards the known_hosts files
}

// verifier checks the key of one connection.
type verifier struct {
	keys *hostKeys
	t    *target
	name string        // host:port, as known_hosts has it
	db   *knownHosts   // nil if the key is pinned
	seen ssh.PublicKey // the key that was accepted
}

func (k *hostKeys) verifier(t *target) (*verifier, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	v := &verifier{keys: k, t: t, name: t.address()}
	if t.keyAlias != "" {
		// OpenSSH records an alias without a port, whichever it connects to, and the library only omits the default.
		v.name = net.JoinHostPort(t.keyAlias, strconv.Itoa(defaultPort))
	}
	if t.hostKey != "" {
		return v, nil
	}
	var err error
	if v.db, err = readKnownHosts(t.existingKnownHosts(), v.name); err != nil {
		return nil, fmt.Errorf("cannot read known_hosts: %w", err)
	}
	return v, nil
}

// algorithms returns those of the known keys, so that a host with several keys
// presents one that can be compared.
func (v *verifier) algorithms() []string {
	return v.db.HostKeyAlgorithms(v.name)
}

// checkDamage returns an error if a damaged line may hold the host's only key, or revoke one of its keys.
func (v *verifier) checkDamage() error {
	for _, line := range v.db.damaged {
		if line.revokes || len(v.db.HostKeys(v.name)) == 0 {
			return &keyError{text: fmt.Sprintf("%s: the entry for %s is damaged: repair or delete that line",
				line.place, knownhosts.Normalize(v.name))}
		}
	}
	return nil
}

// check is an ssh.HostKeyCallback.
func (v *verifier) check(_ string, remote net.Addr, key ssh.PublicKey) error {
	v.keys.mu.Lock()
	defer v.keys.mu.Unlock()
	fingerprint := ssh.FingerprintSHA256(key)
	if v.t.hostKey != "" {
		if fingerprint != v.t.hostKey {
			return &pinError{v.t.address(), v.t.hostKey, []ssh.PublicKey{key}}
		}
		v.seen = key
		return nil
	}
	if err := v.checkDamage(); err != nil {
		return err
	}
	err := v.db.HostKeyCallback()(v.name, remote, key)
	if err == nil {
		v.seen = key
		return nil
	}
	switch {
	case knownhosts.IsHostKeyChanged(err):
		name := shellwords.Quote(knownhosts.Normalize(v.name))
		return &keyError{text: fmt.Sprintf("the host key of %s has CHANGED: it is now %s, but %s has a different one: "+
			"someone may be intercepting the connection; if the host was reinstalled, `ssh-keygen -R %s` "+
			"removes the old key",
			v.t.address(), fingerprint, strings.Join(v.t.existingKnownHosts(), ", "), name)}
	case knownhosts.IsHostUnknown(err) && len(v.db.unsupported) > 0:
		// The host is known, so its key isn't new. This is no keyError, so that the system's ssh tries and says why.
		line := v.db.unsupported[0]
		return fmt.Errorf("%s: the key for %s has the type %s, which needs a system ssh that supports it",
			line.place, knownhosts.Normalize(v.name), line.keyType)
	case knownhosts.IsHostUnknown(err) && (v.keys.acceptNew || v.t.acceptNew):
		if err := v.add(key); err != nil {
			return err
		}
	case knownhosts.IsHostUnknown(err):
		return &keyError{isUnknown: true, text: fmt.Sprintf("the host key of %s is not known (%s): compare it with "+
			"`ssh-keygen -lf /etc/ssh/ssh_host_%s_key.pub` on the host, then use --accept-new, or add hostkey=%s to "+
			"its line in the inventory",
			v.t.address(), fingerprint, kind(key), fingerprint)}
	default:
		return &keyError{text: err.Error()}
	}
	v.seen = key
	return nil
}

// add writes a key to the first known_hosts file. If the check of another
// connection has written one meanwhile, it must be the same.
func (v *verifier) add(key ssh.PublicKey) error {
	if len(v.t.known) == 0 {
		return &keyError{text: "there is no known_hosts file to add the key to: UserKnownHostsFile is none"}
	}
	if db, err := readKnownHosts(v.t.existingKnownHosts(), v.name); err == nil {
		if known := db.HostKeys(v.name); len(known) > 0 {
			same := func(k knownhosts.PublicKey) bool { return bytes.Equal(k.Marshal(), key.Marshal()) }
			if slices.ContainsFunc(known, same) {
				return nil
			}
			return &keyError{text: fmt.Sprintf("%s presents two different host keys", v.t.address())}
		}
	}
	path := v.t.known[0]
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("cannot save the host key: %w", err)
	}
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return fmt.Errorf("cannot save the host key: %w", err)
	}
	line := knownhosts.Line([]string{v.name}, key) + "\n"
	if v.t.hashKnown {
		line = xknownhosts.HashHostname(knownhosts.Normalize(v.name)) + " " + string(ssh.MarshalAuthorizedKey(key))
	}
	// If the file doesn't end with a line break, the new entry would become a part of the last one.
	if info, err := f.Stat(); err == nil && info.Size() > 0 {
		last := make([]byte, 1)
		if _, err := f.ReadAt(last, info.Size()-1); err == nil && last[0] != '\n' {
			line = "\n" + line
		}
	}
	_, err = f.WriteString(line)
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("cannot save the host key in %s: %w", path, err)
	}
	return nil
}

// existingKnownHosts returns those of the known_hosts files that exist.
func (t *target) existingKnownHosts() []string {
	var there []string
	for _, f := range t.known {
		if _, err := os.Stat(f); err == nil {
			there = append(there, f)
		}
	}
	return there
}

// kind returns the part of sshd's file names that stands for a key's type.
func kind(key ssh.PublicKey) string {
	switch t := key.Type(); {
	case strings.HasPrefix(t, "ssh-mldsa"):
		return strings.ReplaceAll(strings.TrimPrefix(t, "ssh-"), "-", "_")
	case strings.Contains(t, "ed25519"):
		return "ed25519"
	case strings.HasPrefix(t, "ecdsa"):
		return "ecdsa"
	}
	return "rsa"
}

// keyError refuses a host's key.
type keyError struct {
	text      string
	isUnknown bool // nothing contradicts the key
}

func (e *keyError) Error() string { return e.text }
