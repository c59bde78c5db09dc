package web

import (
	"context"
	"crypto/subtle"
	"embed"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"orch/internal/ratelimit"
)

//go:embed static templates
var files embed.FS

// maxFormBytes is the maximum size of a form in bytes.
const maxFormBytes = 1 << 20

// server serves the page to browsers, each with the rights of the operator that has logged in there.
type server struct {
	Logins
	ctx      context.Context // ends all sessions
	work     sync.WaitGroup
	attempts *ratelimit.Limiter // of logins

	mu       sync.Mutex
	sessions map[string]*session // by the value of their cookie
	started  []startedLogin      // oldest first
}

func newServer(ctx context.Context, logins Logins) *server {
	return &server{
		Logins: logins, ctx: ctx, sessions: map[string]*session{},
		attempts: ratelimit.New(time.Minute/maxLogins, maxLogins, time.Now()),
	}
}

// Serve serves the page until ctx ends.
func Serve(ctx context.Context, l net.Listener, logins Logins) error {
	ctx, cancel := context.WithCancel(ctx)
	s := newServer(ctx, logins)
	web := &http.Server{Handler: s.handler(), ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { web.Close() })
	err := web.Serve(l)
	s.mu.Lock()
	cancel() // no session starts after this
	s.mu.Unlock()
	s.work.Wait()
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

func (s *server) handler() http.Handler {
	m := http.NewServeMux()
	m.HandleFunc("GET /static/{file}", serveStatic)
	m.HandleFunc("GET /login", s.login)
	m.HandleFunc("GET "+CallbackPath, s.callback)
	m.Handle("GET /live", s.private((*session).live))
	m.Handle("GET /search", s.private((*session).find))
	m.Handle("GET /suggestions", s.private((*session).suggest))
	m.Handle("POST /do", s.private((*session).do))
	m.Handle("POST /run", s.private((*session).run))
	m.Handle("POST /what-if", s.private((*session).submit))
	m.Handle("POST /logout", s.private(s.logout))
	m.Handle("GET /", s.private((*session).page))
	return secure(m)
}

// private passes on the requests of browsers that have logged in, and of forms only those that their own pages have
// sent. A request ends with its session.
func (s *server) private(serve func(*session, http.ResponseWriter, *http.Request)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		own := s.sessions[s.cookieOf(r, sessionCookie)]
		s.mu.Unlock()
		if own == nil || own.ctx.Err() != nil {
			s.refuse(w, nil)
			return
		}
		r.Body = http.MaxBytesReader(w, r.Body, maxFormBytes)
		if r.Method == http.MethodPost &&
			subtle.ConstantTimeCompare([]byte(r.PostFormValue("token")), []byte(own.token)) != 1 {
			http.Error(w, "this form is too large, or from an earlier session: reload the page", http.StatusForbidden)
			return
		}
		ctx, cancel := context.WithCancel(r.Context())
		defer cancel()
		defer context.AfterFunc(own.ctx, cancel)()
		serve(own, w, r.WithContext(ctx))
	})
}

// secure refuses requests that other sites make, and sets the headers that keep pages from loading or running anything
// that isn't from here.
func secure(next http.Handler) http.Handler {
	origins := http.NewCrossOriginProtection()
	return origins.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "+
			"connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		next.ServeHTTP(w, r)
	}))
}
