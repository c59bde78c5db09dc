package dataplane

import (
	"context"
	"crypto/tls"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/vishvananda/netns"

	"orch/agent/dataplane/proxy"
	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/testneed"
	"orch/internal/unixsocket"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Proxy: func(args []string) error { return proxy.Main(nobody{}, args) }})
	os.Exit(m.Run())
}

// nobody is a wallet without credentials.
type nobody struct{}

func (nobody) Admit(*api.Admission) error       { return nil }
func (nobody) Server() *tls.Config              { return &tls.Config{} }
func (nobody) Client(string) *tls.Config        { return &tls.Config{} }
func (nobody) Node(*tls.ConnectionState) string { return "" }

// leaveProxy starts a proxy process and leaves it running, like an agent that is stopped. It returns a function that
// reports whether the process still answers.
func leaveProxy(t *testing.T, dir string) (answers func() bool) {
	p := &proxy.Proxy{
		Dir: filepath.Join(dir, proxy.Folder), Admission: func() *api.Admission { return &api.Admission{} },
		Changed: func() {}, Ended: func() {}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
	}
	ctx, cancel := context.WithCancel(t.Context())
	up, ended := make(chan struct{}), make(chan error)
	go func() { ended <- p.Run(ctx, up) }()
	<-up
	cancel()
	<-ended
	// A second name for its socket tells a process that has ended from one whose folder was only removed.
	other := t.TempDir()
	if err := os.Link(filepath.Join(p.Dir, "1.sock"), filepath.Join(other, "1.sock")); err != nil {
		t.Fatal(err)
	}
	return func() bool {
		c, err := unixsocket.Dial(t.Context(), "unix", other, "1.sock")
		return err == nil && c.Close() == nil
	}
}

func TestTheDataPlaneEndsWithItsNode(t *testing.T) {
	first := Owner{Cluster: "c", Node: "1"}
	for name, c := range map[string]struct {
		then  func(context.Context, string) error
		stays bool
	}{
		"restart":         {first.Claim, true},
		"leave":           {first.Remove, false},
		"another node":    {Owner{Cluster: "c", Node: "2"}.Claim, false},
		"another cluster": {Owner{Cluster: "d", Node: "1"}.Claim, false},
		"upgrade": {func(ctx context.Context, dir string) error {
			os.Remove(filepath.Join(dir, ownerFile))
			return first.Claim(ctx, dir)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			if os.Geteuid() == 0 { // keep away from this machine's links and rules
				runtime.LockOSThread() // never unlocked: the thread's namespace ends with it
				ns, err := netns.New()
				testneed.That(t, "the right to create a network namespace", err)
				ns.Close()
			}
			dir := t.TempDir()
			if err := first.Claim(t.Context(), dir); err != nil {
				t.Fatal(err)
			}
			answers := leaveProxy(t, dir)
			files := []string{"mesh.key", "mesh.key.next", portsFile}
			for _, f := range files {
				if err := os.WriteFile(filepath.Join(dir, f), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.then(t.Context(), dir); err != nil {
				t.Error(err)
			}
			if answers() != c.stays {
				t.Errorf("the proxy answers: %v", !c.stays)
			}
			for _, f := range files {
				if _, err := os.Stat(filepath.Join(dir, f)); (err == nil) != c.stays {
					t.Errorf("%s exists: %v", f, !c.stays)
				}
			}
			if err := first.Remove(t.Context(), dir); err != nil {
				t.Error(err)
			}
		})
	}
}
