package main

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// TestMain lets the test binary play orch if FAKE_ORCH is set, which selects its
// behaviour.
func TestMain(m *testing.M) {
	if how := os.Getenv("FAKE_ORCH"); how != "" {
		os.Exit(fakeOrch(how))
	}
	var err error
	if orchDir, err = os.MkdirTemp("", "orch-demo-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(orchDir)
	m.Run()
}

// orchDir is the folder for the real orch, which the tests share.
var orchDir string

func fakeOrch(how string) int {
	fmt.Println("fake orch:", strings.Join(os.Args[1:], " "))
	if how == "dies" {
		return 3
	}
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt)
	port := ""
	for _, a := range os.Args {
		if p, ok := strings.CutPrefix(a, "dashboard_port="); ok {
			port = p
		}
	}
	dashboard := &chronograf{needsHeader: true, results: counted(7)}
	if how == "empty" {
		dashboard.results = `[{"statement_id":0}]`
	}
	go http.ListenAndServe("127.0.0.1:"+port, dashboard)
	<-interrupted
	if how == "unwell" {
		return 1
	}
	return 0
}

func TestCheck(t *testing.T) {
	for how, want := range map[string]string{
		"well":   "",
		"dies":   "orch ended before the dashboard had points: exit status 3",
		"unwell": "orch failed after SIGINT: exit status 1",
		"empty":  "no cpu points within 1s; last: the dashboard answers, but has no cpu points yet",
	} {
		t.Run(how, func(t *testing.T) {
			t.Setenv("FAKE_ORCH", how)
			dir := t.TempDir()
			run := &Run{
				Orch: os.Args[0], Playbook: "x.star", Params: Params{"runtime": "process"},
				Home: filepath.Join(dir, "state"), Path: filepath.Join(dir, "bin"), Port: freePort(t), Say: t.Logf,
			}
			limit := 30 * time.Second
			if how == "empty" {
				limit = time.Second
			}
			err := run.Check(context.Background(), limit, nil)
			if how == "empty" && err != nil && !strings.Contains(err.Error(), "the dashboard answers") {
				// On a busy machine, the fake may need more than that second to start.
				err = run.Check(context.Background(), 30*time.Second, nil)
				want = strings.Replace(want, "1s", "30s", 1)
			}
			if want == "" {
				if err != nil {
					t.Fatal(err)
				}
				return
			}
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Fatalf("got %v, want %q", err, want)
			}
			if !strings.Contains(err.Error(), "fake orch: run x.star --set dashboard_port=") {
				t.Errorf("%v lacks orch's output", err)
			}
		})
	}
}

func TestCheckRefusesATakenPort(t *testing.T) {
	l, err := net.Listen("tcp", ":0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dir := t.TempDir()
	run := &Run{Orch: os.Args[0], Home: filepath.Join(dir, "state"), Path: filepath.Join(dir, "bin"),
		Port: l.Addr().(*net.TCPAddr).Port, Say: t.Logf}
	err = run.Check(context.Background(), time.Second, nil)
	if err == nil || !strings.Contains(err.Error(), "is needed for the dashboard") {
		t.Errorf("got %v", err)
	}
}

var portsGiven atomic.Int32

// freePort returns a port below those that the kernel gives to any listener, such as the engine's, so it stays free.
func freePort(t *testing.T) int {
	t.Helper()
	for port := 0; port < 12000; {
		port = 11000 + int(portsGiven.Add(1))
		if l, err := net.Listen("tcp", fmt.Sprint(":", port)); err == nil {
			l.Close()
			return port
		}
	}
	t.Fatal("no free port")
	return 0
}

func TestRoot(t *testing.T) {
	program := filepath.Join(t.TempDir(), "prog")
	if err := os.WriteFile(program, []byte("binary"), 0o700); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := writeRoot(&b, program, layout{dirs: []string{"var/lib/data/"}}); err != nil {
		t.Fatal(err)
	}
	modes := map[string]int64{}
	for r := tar.NewReader(&b); ; {
		h, err := r.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		modes[h.Name] = h.Mode
	}
	for name, want := range map[string]int64{
		"./": 0o755, "tmp/": 0o1777, "var/lib/data/": 0o755, "etc/passwd": 0o644, "usr/bin/prog": 0o755,
	} {
		if modes[name] != want {
			t.Errorf("%s has mode %o, want %o", name, modes[name], want)
		}
	}
}
