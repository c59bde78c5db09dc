package browser

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/internal/testneed"

	"github.com/chromedp/chromedp"
	"golang.org/x/net/websocket"
)

// site is what a browser visits: a page, a WebSocket that sends back what it gets, and a stream of two events.
func site() http.Handler {
	m := http.NewServeMux()
	m.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, "<!doctype html><title>%s</title>", r.Header.Get("X-Forwarded-Proto"))
	})
	m.Handle("/socket", websocket.Handler(func(c *websocket.Conn) { _, _ = io.Copy(c, c) }))
	m.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for _, text := range []string{"one", "two"} {
			fmt.Fprintf(w, "data: %s\n\n", text)
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done() // the browser has seen both before the response ends
	})
	return m
}

// A browser that trusts the cluster's CA, and nothing else, uses a route like any site.
func TestBrowser(t *testing.T) {
	testneed.Programs(t, "chromium", "certutil")
	c, plain, secure := e2e.NewLocal(t), e2e.FreePort(t), e2e.FreePort(t)
	server := httptest.NewServer(site()) // in the place of the task's own
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	c.Write("empty.star", `stack("empty")`)
	c.Write("shop.star", fmt.Sprintf(`stack("shop", services = [service("web", runtime = "process",
		command = ["sleep", "987311"], ports = [%s], update = rollout(monitor = "0s"), routes = [
			route("shop.test", tls = "internal", hsts = "1h", redirect_from = ["www.shop.test"])])])`, port))
	c.Orch("run", "-d", "empty.star")
	c.Orch("route", "settings", "--http-port", fmt.Sprint(plain), "--https-port", fmt.Sprint(secure))
	c.Orch("run", "-d", "shop.star")
	c.Eventually("both names have certificates", func() bool {
		out, _ := c.Command("route", "ls").CombinedOutput()
		return strings.Count(string(out), "valid until") == 2
	})
	root := c.Write("root.pem", c.Orch("route", "root"))
	trust := filepath.Join(c.Home, ".pki", "nssdb")
	if err := os.MkdirAll(trust, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"-N", "--empty-password"}, {"-A", "-t", "C,,", "-n", "orch", "-i", root},
	} {
		certutil := e2e.Command(t, "certutil", append([]string{"-d", "sql:" + trust}, args...)...)
		if out, err := certutil.CombinedOutput(); err != nil {
			t.Fatalf("certutil: %v: %s", err, out)
		}
	}
	// Nothing answers on port 80 of this name: only HSTS leads from there to the route.
	ctx := browse(t, c.Home, chromedp.Flag("host-resolver-rules", fmt.Sprintf(
		"MAP shop.test:80 127.0.0.1:1, MAP shop.test:443 127.0.0.1:%d, MAP *.test 127.0.0.1", secure)))
	visit := func(url, want string) {
		t.Helper()
		err := chromedp.Do(ctx, chromedp.Navigate(url))
		got, failed := chromedp.Run(ctx, chromedp.Evaluate[string](`[
			location.href, document.title, performance.getEntriesByType("navigation")[0].nextHopProtocol].join(" ")`))
		if err != nil || failed != nil || got != want {
			t.Errorf("%s: %s, %v, %v, want %s", url, got, err, failed, want)
		}
	}
	shop := fmt.Sprintf("https://shop.test:%d", secure)
	visit(fmt.Sprintf("http://shop.test:%d/a?b", plain), shop+"/a?b https h2")
	visit(fmt.Sprintf("https://www.shop.test:%d/a", secure), shop+"/a https h2")
	visit("http://shop.test/by-hsts", "https://shop.test/by-hsts https h2")
	for what, script := range map[string]string{
		"a WebSocket": `new Promise(done => {
			const s = new WebSocket("wss://" + location.host + "/socket");
			s.onopen = () => s.send("one two"); s.onmessage = e => done(e.data); s.onerror = () => done("failed") })`,
		"a stream of events": `new Promise(done => {
			const s = new EventSource("/events"), all = [];
			s.onmessage = e => { if (all.push(e.data) == 2) { s.close(); done(all.join(" ")) } };
			s.onerror = () => done("failed") })`,
	} {
		got, err := chromedp.Run(ctx, chromedp.Evaluate[string](script, chromedp.EvalAwaitPromise))
		if err != nil || got != "one two" {
			t.Errorf("%s: %q, %v", what, got, err)
		}
	}
}
