package web

import (
	"context"
	"crypto/rand"
	"html"
	"net/url"
	"strings"
	"sync"
	"time"

	"orch/cmd/internal/clients"
)

// maxSessionAge is the time after which a browser has to log in again, at the latest.
const maxSessionAge = 7 * 24 * time.Hour

// session is one browser, with its operator's view of the cluster.
type session struct {
	client   clients.Cluster
	watcher  *watcher
	token    string // in forms: proves that a page of ours sent them
	ctx      context.Context
	end      context.CancelFunc
	listed   searchLists
	previews previews

	measured polled[volumeSizes] // shared by its pages, as measuring is hard work for the nodes

	mu       sync.Mutex
	message  badge  // about the last change, for the next page
	playbook string // the last one that was submitted for a plan
}

// newSession returns a session whose watcher is still to be run. It ends with ctx, or with its operator's rights.
func newSession(ctx context.Context, client clients.Cluster) *session {
	s := &session{client: client, token: rand.Text()}
	s.ctx, s.end = context.WithTimeout(ctx, maxSessionAge)
	s.watcher = newWatcher(client, s.end)
	return s
}

// sign puts the session's token and the page's address into the forms of a page. The token prevents cross-site request
// forgery, and the address is where session.do sends the browser afterward.
func (s *session) sign(text string, address *url.URL) string {
	return strings.ReplaceAll(text, tokenPlace, `<input type="hidden" name="token" value="`+s.token+
		`"><input type="hidden" name="back" value="`+html.EscapeString(address.RequestURI())+`">`)
}

// tell keeps a message for the next page.
func (s *session) tell(text string, t tone) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.message = badge{text, t}
}

func (s *session) takeMessage() badge {
	s.mu.Lock()
	defer s.mu.Unlock()
	message := s.message
	s.message = badge{}
	return message
}
