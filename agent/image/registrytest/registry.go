// Package registrytest is a read-only image registry on the loopback interface, for tests. Its methods may be called
// from any goroutine. Distribution runs a real registry instead.
//
// Registry follows these sources:
//   - github.com/distribution/distribution: registry/handlers/manifests.go for manifests and content negotiation;
//     registry/auth/token/accesscontroller.go, docs/content/spec/auth/token.md and oauth.md for tokens;
//     registry/auth/htpasswd/access.go for passwords.
//   - github.com/moby/moby, vendor/github.com/docker/distribution/registry/client/repository.go, which allows for
//     registries that send no digest.
//   - github.com/docker/docs, content/manuals/docker-hub/usage: pulls.md for what Docker Hub counts as a pull and for
//     its pull limit; _index.md for its abuse limit.
package registrytest

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
)

// Mode is the condition that a registry is in.
type Mode int

// The modes of a registry.
const (
	Up            Mode = iota
	PullLimit          // Docker Hub's pull limit: a GET of a manifest returns 429, and a HEAD still works
	Throttled          // Docker Hub's abuse limit: every request returns 429
	Slow               // accepts requests and never responds
	Down               // closes every connection
	NoDigest           // omits Docker-Content-Digest, so that only a GET reveals a manifest's digest
	StallOnce          // goes silent halfway through the next blob of more than 1 MiB, and is then Up
	ThrottledOnce      // returns 429 for the next request for a manifest, and is then Up
)

// Config describes a registry. The zero value is a public registry that speaks plain HTTP.
type Config struct {
	Auth       Auth
	TLS        *tls.Config // nil: plain HTTP
	RetryAfter string      // the header that it sends with a 429; "": none
}

// Registry is a running registry.
type Registry struct {
	Host string // 127.0.0.1:PORT

	auth       Auth
	retryAfter string
	server     *httptest.Server

	mu      sync.Mutex
	mode    Mode
	content map[string]content // by path below /v2/
	usage   Usage
}

// Usage counts the authorized requests for manifests, in Docker Hub's terms.
type Usage struct {
	Checks int // HEAD requests, which are free
	Pulls  int // GET requests, which count towards the pull limit
}

// Start starts a registry without images.
func Start(cfg Config) *Registry {
	r := &Registry{auth: cfg.Auth, retryAfter: cfg.RetryAfter, content: map[string]content{}}
	r.server = httptest.NewUnstartedServer(http.HandlerFunc(r.serve))
	r.server.Config.ErrorLog = log.New(io.Discard, "", 0) // clients try TLS first
	r.server.TLS = cfg.TLS
	if cfg.TLS != nil {
		r.server.StartTLS()
	} else {
		r.server.Start()
	}
	r.Host = r.server.Listener.Addr().String()
	return r
}

// Close stops the registry.
func (r *Registry) Close() {
	r.server.CloseClientConnections()
	r.server.Close()
}

// SetMode changes how the registry responds.
func (r *Registry) SetMode(m Mode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mode = m
}

// TakeUsage returns the usage since its last call.
func (r *Registry) TakeUsage() Usage {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.usage
	r.usage = Usage{}
	return u
}

func (r *Registry) serve(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	mode := r.mode
	r.mu.Unlock()
	w.Header().Set("Docker-Distribution-Api-Version", "registry/2.0")
	path := strings.TrimPrefix(req.URL.Path, "/v2/")
	repository, _, isManifest := strings.Cut(path, "/manifests/")
	repository, _, _ = strings.Cut(repository, "/blobs/")
	switch {
	case mode == Down:
		panic(http.ErrAbortHandler)
	case mode == Slow:
		<-req.Context().Done()
	case mode == Throttled:
		r.setRetryAfter(w)
		http.Error(w, "Too Many Requests", http.StatusTooManyRequests)
	case req.URL.Path == tokenPath:
		r.issueToken(w, req)
	case !r.authorize(w, req, repository):
		return // authorize has responded
	case path == "":
		io.WriteString(w, "{}")
	case isManifest:
		r.serveManifest(w, req, path, mode)
	default:
		r.serveBlob(w, req, path, mode)
	}
}

func (r *Registry) serveBlob(w http.ResponseWriter, req *http.Request, path string, mode Mode) {
	blob, found := r.find(path)
	if !found {
		fail(w, http.StatusNotFound, "BLOB_UNKNOWN", "blob unknown to registry")
		return
	}
	if mode == StallOnce && req.Method == http.MethodGet && blob.Size > 1<<20 {
		r.SetMode(Up)
		blob.data = blob.data[:blob.Size/2]
		blob.write(w)
		<-req.Context().Done()
		return
	}
	blob.write(w)
}

func (r *Registry) serveManifest(w http.ResponseWriter, req *http.Request, path string, mode Mode) {
	r.mu.Lock()
	if req.Method == http.MethodHead {
		r.usage.Checks++
	} else {
		r.usage.Pulls++
	}
	r.mu.Unlock()
	manifest, found := r.find(path)
	accepts := func(header string) bool { return strings.Contains(header, manifest.MediaType) }
	switch {
	case mode == ThrottledOnce:
		r.SetMode(Up)
		r.setRetryAfter(w)
		fail(w, http.StatusTooManyRequests, "TOOMANYREQUESTS", "too many requests")
	case mode == PullLimit && req.Method == http.MethodGet:
		r.setRetryAfter(w)
		fail(w, http.StatusTooManyRequests, "TOOMANYREQUESTS", "You have reached your pull rate limit.")
	case !found || !slices.ContainsFunc(req.Header.Values("Accept"), accepts):
		fail(w, http.StatusNotFound, "MANIFEST_UNKNOWN", "manifest unknown")
	default:
		if mode != NoDigest {
			w.Header().Set("Docker-Content-Digest", manifest.Digest)
		}
		manifest.write(w)
	}
}

func (r *Registry) setRetryAfter(w http.ResponseWriter) {
	if r.retryAfter != "" {
		w.Header().Set("Retry-After", r.retryAfter)
	}
}

func (r *Registry) find(path string) (content, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c, ok := r.content[path]
	return c, ok
}

func (c content) write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", c.MediaType)
	w.Header().Set("Content-Length", fmt.Sprint(c.Size))
	w.Write(c.data)
}

type object = map[string]any

func fail(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(object{"errors": []object{{"code": code, "message": message}}})
}
