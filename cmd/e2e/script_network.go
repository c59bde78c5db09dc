package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/rogpeppe/go-internal/testscript"
)

// taken NAME sets a variable to a port of this host that a program other than orch listens on until the script ends.
func taken(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: taken NAME")
	}
	l, err := net.Listen("tcp", ":0")
	ts.Check(err)
	ts.Defer(func() { l.Close() })
	ts.Setenv(args[0], fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
}

// unused NAME sets a variable to a port of this host that nobody listens on.
func unused(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: unused NAME")
	}
	port, err := NextPort()
	ts.Check(err)
	ts.Setenv(args[0], fmt.Sprint(port))
}

// connects PORT waits until a port of this host takes connections; with ! until it refuses them.
func connects(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: [!] connects PORT")
	}
	var err error
	if !Becomes(Awaited, func() bool {
		var c net.Conn
		c, err = net.Dial("tcp", "127.0.0.1:"+args[0])
		if err == nil {
			c.Close()
		}
		return (err != nil) == neg
	}) {
		ts.Fatalf("never came to pass; the last connection: %v", err)
	}
}

// answers STATUS PORT HOST/PATH waits until a request for a URL gets this status from a port of this host.
func answers(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 3 {
		ts.Fatalf("usage: answers STATUS PORT HOST/PATH")
	}
	host, path, _ := strings.Cut(args[2], "/")
	request, err := http.NewRequest(http.MethodGet, "http://127.0.0.1:"+args[1]+"/"+path, nil)
	ts.Check(err)
	request.Host = host
	once := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	var last string
	if !Becomes(Awaited, func() bool {
		response, err := once.Do(request)
		if err != nil {
			last = err.Error()
			return false
		}
		response.Body.Close()
		last = fmt.Sprint(response.StatusCode)
		return last == args[0]
	}) {
		ts.Fatalf("never came to pass; the last answer: %s", last)
	}
}

// receives NAME FILE sets a variable to a URL that accepts POST requests, and appends what they contain to a file.
func receives(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 2 {
		ts.Fatalf("usage: receives NAME FILE")
	}
	file, err := os.Create(ts.MkAbs(args[1]))
	ts.Check(err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	ts.Check(err)
	s := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		text, _ := io.ReadAll(r.Body)
		fmt.Fprintf(file, "%s\n", text)
	})}
	go func() { _ = s.Serve(l) }()
	ts.Defer(func() { s.Close(); file.Close() })
	ts.Setenv(args[0], "http://"+l.Addr().String()+"/token")
}

// serves NAME sets a variable to a port of this host that responds with 204 until the script ends. Process tasks that
// declare it as their port seem to be servers.
func serves(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: serves NAME")
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusNoContent)
	}))
	ts.Defer(s.Close)
	ts.Setenv(args[0], fmt.Sprint(s.Listener.Addr().(*net.TCPAddr).Port))
}
