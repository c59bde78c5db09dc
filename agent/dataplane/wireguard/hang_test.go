package wireguard

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/testneed"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Mesh: Main})
	os.Exit(m.Run())
}

// userspace returns a device that has a process, and removes it after the test.
func userspace(t *testing.T) *Mesh {
	t.Helper()
	testneed.Root(t)
	// The port stays unbound until the device is configured, so the kernel could give an ephemeral one to another test.
	const belowEphemeralPorts = 15820
	m, err := Open(t.TempDir(), t.TempDir(), belowEphemeralPorts)
	if err != nil {
		t.Fatal(err)
	}
	m.kind = "userspace" // also if the kernel has WireGuard
	t.Cleanup(func() {
		if err := Remove(context.Background(), m.name); err != nil {
			t.Error(err)
		}
	})
	return m
}

// pidOf returns the id of a device's process.
func pidOf(t *testing.T, m *Mesh) int {
	t.Helper()
	text, err := os.ReadFile(pidFile(m.Device()))
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(string(text))
	if err != nil {
		t.Fatal(err)
	}
	return pid
}

// Remove waits for a process that hangs only as long as its context allows, and then kills it.
func TestRemoveWhileItHangs(t *testing.T) {
	m := userspace(t)
	if err := m.Set("198.18.78.1", m.Key(), nil); err != nil {
		t.Fatal(err)
	}
	pid := pidOf(t, m)
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for !stopped(t, pid) {
		runtime.Gosched()
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	started := time.Now()
	if err := Remove(ctx, m.name); err != nil || time.Since(started) >= stopTimeout {
		t.Errorf("after %s: %v", time.Since(started), err)
	}
	for deadline := time.Now().Add(time.Minute); isDeviceProcess(pid, m.Device()); runtime.Gosched() {
		if time.Now().After(deadline) {
			t.Fatal("the process is still there")
		}
	}
}

// While the device's process hangs, Key still works and requests fail in time; afterwards the device can be set up.
func TestDeviceHangs(t *testing.T) {
	m := userspace(t)
	peer := func(address string) *api.MeshPeer {
		key, err := wgtypes.GeneratePrivateKey()
		if err != nil {
			t.Fatal(err)
		}
		return &api.MeshPeer{Key: key.PublicKey().String(), Endpoint: "127.0.0.1:9", Address: address}
	}
	one, two := peer("198.18.77.2"), peer("198.18.77.3")
	set := func(peers ...*api.MeshPeer) error { return m.Set("198.18.77.1", m.Key(), peers) }
	if err := set(one); err != nil {
		t.Fatal(err)
	}
	pid := pidOf(t, m)
	signal := func(s unix.Signal) {
		if err := unix.Kill(pid, s); err != nil {
			t.Fatal(err)
		}
	}
	signal(unix.SIGSTOP)
	for !stopped(t, pid) {
		runtime.Gosched()
	}
	defer func() { _ = unix.Kill(pid, unix.SIGCONT) }()
	keys, second := make(chan string, 1), make(chan error, 1)
	go func() { second <- set(one, two) }()
	go func() {
		for m.setting.TryLock() { // until the other goroutine waits for the process
			m.setting.Unlock()
			runtime.Gosched()
		}
		keys <- m.Key()
	}()
	for range 2 {
		select {
		case <-keys:
		case err := <-second:
			if !errors.Is(err, errHangs) {
				t.Errorf("Set while the process hangs: %v", err)
			}
		case <-time.After(time.Minute):
			t.Fatal("Key or Set waits for a process that hangs")
		}
	}
	if _, err := m.Peers(); !errors.Is(err, errHangs) {
		t.Errorf("peers of a process that hangs: %v", err)
	}
	signal(unix.SIGCONT)
	for deadline := time.Now().Add(time.Minute); ; {
		err := set(two)
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
	if all, err := m.Peers(); err != nil || len(all) != 1 || all[0].Key != two.Key {
		t.Errorf("peers %v, %v", all, err)
	}
}

// stopped reports whether all threads of a process are stopped, which takes a while after the signal.
func stopped(t *testing.T, pid int) bool {
	all, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil || len(all) == 0 {
		t.Fatalf("process %d has no threads: %v", pid, err)
	}
	return !slices.ContainsFunc(all, func(file string) bool {
		text, err := os.ReadFile(file)
		return err != nil || !strings.Contains(string(text), ") T ")
	})
}
