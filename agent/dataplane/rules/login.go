package rules

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strings"
	"sync"

	"orch/internal/htpasswd"
)

// maxLogins is how many correct passwords are remembered.
const maxLogins = 1024

// login checks names and passwords (RFC 7617). It is safe for concurrent use.
type login struct {
	users map[string]string // hashes by name

	checking sync.Mutex // so that wrong passwords take one CPU at most

	mu    sync.Mutex
	known map[[sha256.Size]byte]bool // digests of the header fields that were right: bcrypt is slow
}

func newLogin(lines []string) *login {
	l := &login{users: map[string]string{}, known: map[[sha256.Size]byte]bool{}}
	for _, line := range lines {
		if name, hash, ok := strings.Cut(line, ":"); ok {
			l.users[name] = hash
		}
	}
	return l
}

// Remember makes t accept the passwords that were right with an earlier table, for rules whose users are the same.
// Otherwise each change of a port would make all clients wait for their passwords to be checked. It has to be called
// before t is used.
func (t *Table) Remember(before *Table) {
	type place struct{ host, path string }
	had := map[place]*Rule{}
	for _, of := range before.hosts {
		for _, r := range of {
			had[place{r.Host, r.Path}] = r
		}
	}
	for _, of := range t.hosts {
		for _, r := range of {
			if b := had[place{r.Host, r.Path}]; r.login != nil && b != nil && slices.Equal(b.Users, r.Users) {
				r.login = b.login
			}
		}
	}
}

// admits reports whether the value of an Authorization field has a user's name and password.
func (l *login) admits(authorization []byte) bool {
	scheme, encoded, _ := bytes.Cut(authorization, []byte(" "))
	if !bytes.EqualFold(scheme, []byte("basic")) {
		return false
	}
	digest := sha256.Sum256(encoded)
	l.mu.Lock()
	known := l.known[digest]
	l.mu.Unlock()
	if known {
		return true
	}
	text, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(encoded)))
	if err != nil {
		return false
	}
	name, password, ok := strings.Cut(string(text), ":")
	hash := l.users[name]
	if !ok || hash == "" {
		return false
	}
	l.checking.Lock()
	right := htpasswd.Matches(hash, password)
	l.checking.Unlock()
	if !right {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.known) >= maxLogins {
		clear(l.known)
	}
	l.known[digest] = true
	return true
}
