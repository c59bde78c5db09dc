package web

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"orch/cmd/internal/clients"
	"orch/internal/ratelimit"
)

// Logins are the ways in which a browser gets an operator's rights.
type Logins struct {
	// Link returns the client for the key of a link, /login?key=KEY, once.
	Link func(ctx context.Context, key string) (clients.Cluster, error)
	// LinkCommand is the command that prints such a link.
	LinkCommand string
	// Account, if set, starts a login at a provider, and returns where the browser goes for it. The provider has to
	// send it back to CallbackPath, with state.
	Account func(ctx context.Context, state string) (address string, finish Finish, err error)
	// HTTPS is set if browsers reach the page that way.
	HTTPS bool
	// IsProxied is set if browsers reach the page only through a route, which names them in X-Forwarded-For.
	IsProxied bool
}

// Finish completes a login with the query that the provider has sent the browser back with.
type Finish func(context.Context, url.Values) (clients.Cluster, error)

// CallbackPath is where a provider sends browsers back to.
const CallbackPath = "/callback"

// SingleUseLogins returns the logins of a page that lets one browser use client, and the key for its link.
func SingleUseLogins(client clients.Cluster) (l Logins, key string) {
	var used atomic.Bool
	key = rand.Text()
	return Logins{LinkCommand: "orch ui", Link: func(_ context.Context, given string) (clients.Cluster, error) {
		if subtle.ConstantTimeCompare([]byte(given), []byte(key)) != 1 || used.Swap(true) {
			return nil, errors.New("this link was used or has expired")
		}
		return client, nil
	}}, key
}

const (
	sessionCookie = "orch-session"
	stateCookie   = "orch-login"
	// maxStartedLogins is how many logins may wait for the provider. Anybody can start one.
	maxStartedLogins = 4096
	// maxLogins is how many logins a client may attempt at once, and per minute.
	maxLogins = 20
)

type startedLogin struct {
	state  string
	finish Finish
}

// login lets a browser in that has a link, or sends it to the provider.
func (s *server) login(w http.ResponseWriter, r *http.Request) {
	if wait := s.attempts.Take(s.clientOf(r), time.Now()); wait > 0 {
		w.Header().Set("Retry-After", ratelimit.RetryAfter(wait))
		w.WriteHeader(http.StatusTooManyRequests)
		renderTemplate(w, "too-many-logins", nil)
		return
	}
	if key := r.URL.Query().Get("key"); key != "" || s.Account == nil {
		client, err := s.Link(r.Context(), key)
		s.admit(w, client, err)
		return
	}
	state := rand.Text()
	address, finish, err := s.Account(r.Context(), state)
	if err != nil {
		s.refuse(w, err)
		return
	}
	s.mu.Lock()
	if len(s.started) >= maxStartedLogins {
		s.started = s.started[1:] // the oldest login expires
	}
	s.started = append(s.started, startedLogin{state, finish})
	s.mu.Unlock()
	s.setCookie(w, stateCookie, state, http.SameSiteLaxMode) // the browser comes back from another site
	http.Redirect(w, r, address, http.StatusSeeOther)
}

// clientOf returns the IP address of the browser that has sent a request. A route replaces X-Forwarded-For with that
// one address; anywhere else the header says what the client likes.
func (s *server) clientOf(r *http.Request) string {
	if forwarded := r.Header.Get("X-Forwarded-For"); s.IsProxied && forwarded != "" {
		return forwarded
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr) // that of a TCP connection has a port
	return host
}

// callback completes a login in the browser that has started it. Another one would get somebody else's session.
func (s *server) callback(w http.ResponseWriter, r *http.Request) {
	var finish Finish
	state := r.URL.Query().Get("state")
	s.mu.Lock()
	i := slices.IndexFunc(s.started, func(l startedLogin) bool { return l.state == state })
	if i >= 0 && s.cookieOf(r, stateCookie) == state {
		finish = s.started[i].finish
		s.started = slices.Delete(s.started, i, i+1)
	}
	s.mu.Unlock()
	if finish == nil {
		s.refuse(w, errors.New("this login has expired, or was started in another browser"))
		return
	}
	client, err := finish(r.Context(), r.URL.Query())
	s.admit(w, client, err)
}

// admit starts a session, unless the login has failed.
func (s *server) admit(w http.ResponseWriter, client clients.Cluster, failed error) {
	if failed != nil {
		s.refuse(w, failed)
		return
	}
	key, own := rand.Text(), newSession(s.ctx, client)
	s.mu.Lock()
	// Serve cancels s.ctx under this lock before it waits for s.work, so no watcher can start after that wait.
	if s.ctx.Err() == nil {
		s.sessions[key] = own
		s.work.Go(func() {
			own.watcher.run(own.ctx)
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.sessions, key)
		})
	}
	s.mu.Unlock()
	s.setCookie(w, sessionCookie, key, http.SameSiteStrictMode)
	// The page redirects by itself. After an HTTP redirect, a browser that has come from another site, such as the
	// provider's, wouldn't send the SameSite=Strict cookie, and would seem to be logged out.
	renderTemplate(w, "welcome", nil)
}

func (s *server) logout(own *session, w http.ResponseWriter, _ *http.Request) {
	own.end()
	s.setCookie(w, sessionCookie, "", http.SameSiteStrictMode)
	s.refuse(w, nil)
}

// refuse answers a browser that isn't logged in; why may be nil.
func (s *server) refuse(w http.ResponseWriter, why error) {
	data := struct {
		Account      bool
		Command, Why string
	}{Account: s.Account != nil, Command: s.LinkCommand}
	if why != nil {
		data.Why = clients.Explain(why)
	}
	w.WriteHeader(http.StatusUnauthorized)
	renderTemplate(w, "refused", data)
}

// cookieName returns a name that, with HTTPS, the services on other hosts of the same domain can't set.
func (s *server) cookieName(name string) string {
	if s.HTTPS {
		return "__Host-" + name
	}
	return name
}

func (s *server) setCookie(w http.ResponseWriter, name, value string, from http.SameSite) {
	http.SetCookie(w, &http.Cookie{
		Name: s.cookieName(name), Value: value, Path: "/", HttpOnly: true, SameSite: from, Secure: s.HTTPS,
	})
}

func (s *server) cookieOf(r *http.Request, name string) string {
	if c, err := r.Cookie(s.cookieName(name)); err == nil {
		return c.Value
	}
	return ""
}
