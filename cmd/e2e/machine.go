package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// FreePort returns a port of this host that nobody listens on.
func FreePort(t *testing.T) int {
	t.Helper()
	port, err := NextPort()
	Must(t, err)
	return port
}

var (
	portsGiven   atomic.Int32
	reservations sync.Map // keeps their sockets open until the program ends
)

// NextPort returns a port that nobody listens on and no other test has got. It is below those that the kernel gives to
// any connection, so it stays free.
func NextPort() (port int, err error) {
	for range 1000 {
		var l net.Listener
		port = 12000 + (os.Getpid()*200+int(portsGiven.Add(1)))%7000
		// The test programs of other packages may count through the same ports. An abstract socket reserves one.
		if l, err = net.Listen("unix", fmt.Sprint("@orch-e2e-port-", port)); err != nil {
			continue
		}
		reservations.Store(port, l)
		if l, err = net.Listen("tcp", fmt.Sprint(":", port)); err == nil {
			return port, l.Close()
		}
	}
	return 0, err
}

// Processes lists the pids of processes that have word among their arguments.
func Processes(word string) []string {
	var pids []string
	found, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range found {
		b, err := os.ReadFile(path)
		if err != nil {
			continue // it is gone
		}
		if slices.Contains(strings.Split(string(b), "\x00"), word) {
			pids = append(pids, filepath.Base(filepath.Dir(path)))
		}
	}
	return pids
}
