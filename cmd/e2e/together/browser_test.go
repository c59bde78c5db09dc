package together

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"testing/synctest"

	"orch/cmd/internal/web"
)

// loadOverview starts the web UI, logs in, and returns its first page. It then ends the UI, whose session would
// otherwise ask the cluster throughout the months that a script may take.
func (c *cluster) loadOverview(ctx context.Context) (string, error) {
	defer synctest.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	listener := pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	logins, key := web.SingleUseLogins(c.client(admin))
	go func() { _ = web.Serve(ctx, listener, logins) }() // the listener only fails once it is closed

	jar, err := cookiejar.New(nil)
	if err != nil {
		return "", err
	}
	browser := &http.Client{Jar: jar, Transport: &http.Transport{DialContext: listener.dial}}
	if _, err := load(browser, "/login?key="+key); err != nil {
		return "", err
	}
	synctest.Wait() // so that the page always takes the same time
	return load(browser, "/")
}

func load(browser *http.Client, path string) (string, error) {
	response, err := browser.Get("http://ui.test" + path)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	return string(page), err
}

// pipes is a net.Listener in memory.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p pipes) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	p.conns <- server
	return client, nil
}

func (p pipes) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p pipes) Close() error {
	close(p.closed)
	return nil
}

func (pipes) Addr() net.Addr { return &net.TCPAddr{} }
