package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/chromedp/chromedp"
	"golang.org/x/net/websocket"
	"golang.org/x/sys/unix"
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

// requires skips a test if a program is missing. CI must have it.
func requires(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			if os.Getenv("CI") != "" {
				t.Fatal(err)
			}
			t.Skip(err)
		}
	}
}

// browse starts a browser with its own home.
func browse(t *testing.T, home string, flags ...chromedp.ExecAllocatorOption) context.Context {
	self, err := os.Executable()
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	t.Cleanup(cancel)
	ctx, stop := chromedp.NewExecAllocator(ctx, append(append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(self), chromedp.NoSandbox, chromedp.Env("HOME="+home, asBrowser+"=1"),
		chromedp.WSURLReadTimeout(awaited)), flags...)...)
	t.Cleanup(stop)
	ctx, stop = chromedp.NewContext(ctx)
	t.Cleanup(stop)
	return ctx
}

// asBrowser is a variable of the environment with which the tests' binary calls execBrowser.
const asBrowser = "ORCH_TEST_AS_BROWSER"

// execBrowser replaces this process by Chromium, with the same arguments.
func execBrowser() error {
	runtime.LockOSThread()
	path, err := exec.LookPath("chromium")
	if err := errors.Join(err, hideLinks()); err != nil {
		return err
	}
	return unix.Exec(path, append([]string{path}, os.Args[1:]...), os.Environ())
}

// hideLinks keeps this thread and its children from watching the network's links, by a filter of seccomp(2). Other
// tests add and remove links, and each time Chromium would abort its requests with ERR_NETWORK_CHANGED.
func hideLinks() error {
	const load, equals = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	const call, domain, protocol = 0, 16, 32 // offsets in struct seccomp_data, little-endian
	filter := []unix.SockFilter{
		{Code: load, K: call}, {Code: equals, K: unix.SYS_SOCKET, Jf: 5},
		{Code: load, K: domain}, {Code: equals, K: unix.AF_NETLINK, Jf: 3},
		{Code: load, K: protocol}, {Code: equals, K: unix.NETLINK_ROUTE, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(program)))
	if errno != 0 {
		return errno
	}
	return nil
}

// A browser that trusts the cluster's CA, and nothing else, uses a route like any site.
func TestBrowser(t *testing.T) {
	requires(t, "chromium", "certutil")
	c, plain, secure := newCluster(t), freePort(t), freePort(t)
	server := httptest.NewServer(site()) // in the place of the task's own
	defer server.Close()
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	c.write("empty.star", `stack("empty")`)
	c.write("shop.star", fmt.Sprintf(`stack("shop", services = [service("web", runtime = "process",
		command = ["sleep", "987311"], ports = [%s], update = rollout(monitor = "0s"), routes = [
			route("shop.test", tls = "internal", hsts = "1h", redirect_from = ["www.shop.test"])])])`, port))
	c.orch("run", "-d", "empty.star")
	c.orch("route", "settings", "--http-port", fmt.Sprint(plain), "--https-port", fmt.Sprint(secure))
	c.orch("run", "-d", "shop.star")
	c.eventually("both names have certificates", func() bool {
		out, _ := c.command("route", "ls").CombinedOutput()
		return strings.Count(string(out), "valid until") == 2
	})
	root := c.write("root.pem", c.orch("route", "root"))
	trust := filepath.Join(c.home, ".pki", "nssdb")
	if err := os.MkdirAll(trust, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"-N", "--empty-password"}, {"-A", "-t", "C,,", "-n", "orch", "-i", root},
	} {
		certutil := exec.Command("certutil", append([]string{"-d", "sql:" + trust}, args...)...)
		if out, err := certutil.CombinedOutput(); err != nil {
			t.Fatalf("certutil: %v: %s", err, out)
		}
	}
	// Nothing answers on port 80 of this name: only HSTS leads from there to the route.
	ctx := browse(t, c.home, chromedp.Flag("host-resolver-rules", fmt.Sprintf(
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
