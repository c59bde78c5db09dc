// Package testca starts an ACME CA in this process, which behaves like Pebble or like Boulder. It is for tests only.
package testca

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"

	"github.com/letsencrypt/pebble/v2/db"
)

// KeyID and MACKey are the external account binding that Pebble asks for. MACKeyText is the key as CAs print it.
const (
	KeyID      = "customer"
	MACKey     = "0123456789abcdef0123456789abcdef"
	MACKeyText = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="
)

// CA is a running CA. It validates the names where its DNS server leads.
type CA struct {
	Directory string // URL
	Roots     string // PEM, that verify its server
	Root      []byte // DER, that verifies the certificates that it issues
	Names     *Names // by which it resolves names
	server    *httptest.Server
	store     *db.MemoryStore // Pebble only
	front     *boulder        // Boulder only

	mu      sync.Mutex
	held    chan struct{}  // closed by Release; nil: challenges are accepted
	created map[string]int // successful requests for new accounts and orders, by path
}

// Mode is the software that a CA behaves like.
type Mode string

const (
	// Pebble is Let's Encrypt's CA for tests (pebble.go). Each challenge has its own token and is "processing" while it
	// is validated. This mode requires an external account binding and rejects a tenth of the valid nonces.
	Pebble Mode = "pebble"
	// Boulder is the CA that Let's Encrypt runs (boulder.go). All challenges of a name share one token and stay
	// "pending" while they are validated. Each response to a challenge starts another validation.
	Boulder Mode = "boulder"
	// BoulderExclusive is Boulder with its feature SetAuthzProcessing: every response after the first gets status 409.
	BoulderExclusive Mode = "boulder-exclusive"
)

// Modes lists all modes.
var Modes = []Mode{Pebble, Boulder, BoulderExclusive}

// Start starts a CA in the mode Pebble.
func Start(httpPort, httpsPort int) (*CA, error) { return Pebble.Start(httpPort, httpsPort) }

// Start starts a CA that validates names at these ports.
func (m Mode) Start(httpPort, httpsPort int) (*CA, error) {
	names, err := StartNames()
	if err != nil {
		return nil, err
	}
	c := &CA{Names: names, created: map[string]int{}}
	var handler http.Handler
	if m == Pebble {
		handler, err = c.pebble(httpPort, httpsPort)
	} else {
		handler, err = c.boulder(validator{names, httpPort, httpsPort}, m == BoulderExclusive)
	}
	if err != nil {
		names.Close()
		return nil, err
	}
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		names.Close()
		return nil, err
	}
	c.server = &httptest.Server{Listener: l, Config: &http.Server{Handler: c.watched(handler)}}
	c.server.StartTLS()
	c.Directory = fmt.Sprintf("https://127.0.0.1:%d%s", c.Port(), directory)
	c.Roots = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.server.Certificate().Raw}))
	return c, nil
}

// Paths of the CA, for Created. They are Pebble's in all modes: clients find them in the directory.
const (
	NewAccount = "/sign-me-up"
	NewOrder   = "/order-plz"
	challenges = "/chalZ/"
	directory  = "/dir"
)

// watched counts what clients create, and holds their answers to challenges.
func (c *CA) watched(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.mu.Lock()
		held := c.held
		c.mu.Unlock()
		if held != nil && strings.HasPrefix(r.URL.Path, challenges) {
			select {
			case <-held:
			case <-r.Context().Done():
				return
			}
		}
		h.ServeHTTP(&recorder{w, c, r.URL.Path}, r)
	})
}

// recorder counts the responses with status 201.
type recorder struct {
	http.ResponseWriter
	ca   *CA
	path string
}

// WriteHeader implements http.ResponseWriter.
func (r *recorder) WriteHeader(status int) {
	if status == http.StatusCreated {
		r.ca.mu.Lock()
		r.ca.created[r.path]++
		r.ca.mu.Unlock()
	}
	r.ResponseWriter.WriteHeader(status)
}

// Created returns how many accounts or orders clients have created.
func (c *CA) Created(path string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.created[path]
}

// Hold has the CA keep clients waiting that want a challenge validated, until Release.
func (c *CA) Hold() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.held = make(chan struct{})
}

// Release ends Hold.
func (c *CA) Release() {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.held)
	c.held = nil
}

// Port returns the port of its server, which listens on all addresses. Its certificate is valid for example.com, too.
func (c *CA) Port() int { return c.server.Listener.Addr().(*net.TCPAddr).Port }

// Close stops the CA.
func (c *CA) Close() {
	c.server.CloseClientConnections()
	c.server.Close()
	if c.front != nil {
		c.front.validations.Wait()
	}
	c.Names.Close()
}
