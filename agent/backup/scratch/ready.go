package scratch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/health"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// readyTimeout is how long a task may take to become ready, after the start period of its check.
	readyTimeout = 300 * time.Second
	// The pause between two probes grows from the first of these to the second.
	firstPause, longestPause = 20 * time.Millisecond, time.Second
)

// Ready waits until the task passes its health check and, if its service declares TCP ports or with awaitPort, listens
// on a port. The images of PostgreSQL and MySQL first run a temporary server, which passes their usual checks but only
// has a Unix socket.
func (t *Task) Ready(ctx context.Context, awaitPort bool) error {
	check := t.t.Readiness(t.started)
	isTCP := func(p *api.PortSpec) bool { return p.Protocol != api.ProtocolUDP }
	needsPort := awaitPort || slices.ContainsFunc(t.ports, isTCP)
	timeout := readyTimeout + check.GetStartPeriod().AsDuration()
	deadline := time.Now().Add(timeout)
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		if err := t.checkRunning(ctx); err != nil {
			return err
		}
		err := errors.New("it listens on no TCP port")
		if !needsPort || t.IsListening() {
			err = t.probe(ctx, check)
		}
		switch {
		case err == nil:
			return nil
		case time.Now().After(deadline):
			return fmt.Errorf("it wasn't ready after %s: %v%s", timeout, err, t.output(ctx))
		case !wake.Sleep(ctx, pause):
			return ctx.Err()
		}
	}
}

// probe runs a check, which may be nil, once.
func (t *Task) probe(ctx context.Context, check *api.HealthCheck) error {
	if check == nil {
		return nil
	}
	// Only root can enter the task's network to connect to it. For other users, an open port has to do.
	if os.Geteuid() != 0 && (check.Type == api.HealthTCP || check.Type == api.HealthHTTP) {
		if !slices.Contains(t.listeners(), check.Port) {
			return fmt.Errorf("it doesn't listen on port %d", check.Port)
		}
		return nil
	}
	timeout := health.DefaultTimeout
	if check.Timeout.AsDuration() > 0 {
		timeout = check.Timeout.AsDuration()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	exec := func(ctx context.Context, argv []string) (int, string, error) {
		var out task.Tail
		c := &task.Command{Argv: api.FillWords(argv, t.t.Secrets), Stdout: &out, Stderr: &out}
		exit, err := t.runtime.Exec(ctx, t.t.ID, c)
		return exit, out.String(), err
	}
	_, err := health.Probe(ctx, check, health.Target{Address: "127.0.0.1", Exec: exec, Dial: t.dial})
	return err
}

// IsListening reports whether the task listens on a TCP port.
func (t *Task) IsListening() bool { return len(t.listeners()) > 0 }

// listeners returns the TCP ports on which the task listens; see proc_net(5).
func (t *Task) listeners() (ports []uint32) {
	const listen = "0A"
	for _, table := range []string{"tcp", "tcp6"} {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/net/%s", t.started.Processes.PID, table)) // it may have ended
		for line := range strings.Lines(string(text)) {
			if fields := strings.Fields(line); len(fields) > 3 && fields[3] == listen {
				_, hex, _ := strings.Cut(fields[1], ":")
				port, _ := strconv.ParseUint(hex, 16, 16)
				ports = append(ports, uint32(port))
			}
		}
	}
	return ports
}

// dial connects to an IP address in the task's network.
func (t *Task) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	inside, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", t.started.Processes.PID))
	if err != nil {
		return nil, err
	}
	defer inside.Close()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // a thread that can't return to the host's network ends with this goroutine
		var outside *os.File
		if outside, err = os.Open("/proc/thread-self/ns/net"); err != nil {
			return
		}
		defer outside.Close()
		if err = unix.Setns(int(inside.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
		}
		if unix.Setns(int(outside.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
	}()
	<-done
	return conn, err
}
