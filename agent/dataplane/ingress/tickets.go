package ingress

import (
	"bytes"
	"crypto/tls"
	"slices"
	"sync"
)

// tickets encrypts the session tickets of TLS clients. With the keys that all nodes have, a client can resume its
// session on another node, or after another process has taken over. The zero value has random keys of its own, as
// crypto/tls creates and rotates them. It is safe for concurrent use.
//
// TLS settings refer to it instead of having the keys, so that a rotation reaches all of them, and also those that are
// derived for one connection.
type tickets struct {
	mu      sync.Mutex
	keys    [][]byte
	current *tls.Config // that has the keys; nil: none yet
}

// set replaces the keys, of 32 bytes each. The first one encrypts, and all decrypt. Without keys, it has its own again.
func (t *tickets) set(keys [][]byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if slices.EqualFunc(keys, t.keys, bytes.Equal) {
		return
	}
	t.keys, t.current = keys, &tls.Config{}
	var all [][32]byte
	for _, k := range keys {
		if len(k) == 32 {
			all = append(all, [32]byte(k))
		}
	}
	if len(all) > 0 {
		t.current.SetSessionTicketKeys(all)
	}
}

// config returns the TLS settings that have the keys.
func (t *tickets) config() *tls.Config {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.current == nil {
		t.current = &tls.Config{}
	}
	return t.current
}

func (t *tickets) wrap(c tls.ConnectionState, s *tls.SessionState) ([]byte, error) {
	return t.config().EncryptTicket(c, s)
}

func (t *tickets) unwrap(ticket []byte, c tls.ConnectionState) (*tls.SessionState, error) {
	return t.config().DecryptTicket(ticket, c)
}
