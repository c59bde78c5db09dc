package wireguard

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/ipc"

	"orch/internal/child"
	"orch/internal/wake"
)

// Main is the main function of child.Mesh, whose argument is the device's name.
func Main(args []string) error {
	return child.Detach(args, func(args []string, up func() bool) error {
		debug.SetGCPercent(50)
		return serve(args[0], up)
	})
}

// serve runs a device until it is removed or the process gets SIGTERM.
func serve(name string, up func() bool) error {
	link, err := createTUN(name)
	if err != nil {
		return fmt.Errorf("cannot create a tun device: %w", err)
	}
	dev := device.NewDevice(link, conn.NewDefaultBind(), device.NewLogger(device.LogLevelSilent, ""))
	defer dev.Close()
	if err := dev.Up(); err != nil { // nothing tells it when the link comes up, see createTUN
		return fmt.Errorf("cannot start WireGuard: %w", err)
	}
	file, err := ipc.UAPIOpen(name)
	if err != nil {
		return err
	}
	l, err := ipc.UAPIListen(name, file)
	if err != nil {
		return err
	}
	defer l.Close()
	if err := os.WriteFile(pidFile(name), []byte(strconv.Itoa(os.Getpid())), 0o600); err != nil {
		return err
	}
	defer os.Remove(pidFile(name))
	failed := make(chan error, 1)
	go func() { // ends with the process
		for {
			c, err := l.Accept()
			if err != nil {
				failed <- err
				return
			}
			go dev.IpcHandle(c)
		}
	}()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGTERM)
	up()
	select {
	case <-signals:
	case <-dev.Wait():
	case err = <-failed:
	}
	return err
}

func pidFile(name string) string { return filepath.Join("/var/run/wireguard", name+".pid") }

// spawn starts the process of a device and returns once the device exists.
func spawn(name string) error {
	ctx, cancel := context.WithTimeout(context.Background(), spawnTimeout)
	defer cancel()
	if err := child.StartDetached(ctx, child.Mesh, []string{name}); err != nil {
		return fmt.Errorf("cannot create device %s: %w", name, err)
	}
	return nil
}

// spawnTimeout is how long the process of a device has to start.
const spawnTimeout = 10 * time.Second

const (
	// stopTimeout is how long the process of a device has to end by itself.
	stopTimeout = 5 * time.Second
	// stopPollInterval is the interval between checks whether it has ended.
	stopPollInterval = 10 * time.Millisecond
)

// endProcess ends the process of a device, if it has one. It kills the process if that hasn't ended by itself when ctx
// ends, or after stopTimeout.
func endProcess(ctx context.Context, name string) error {
	text, err := os.ReadFile(pidFile(name))
	if err != nil {
		return nil // it has ended
	}
	pid, _ := strconv.Atoi(string(text))
	if pid <= 0 || !isDeviceProcess(pid, name) {
		return nil
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		return nil
	}
	_ = p.Signal(unix.SIGTERM)
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for isDeviceProcess(pid, name) {
		if !wake.Sleep(ctx, stopPollInterval) {
			return p.Kill()
		}
	}
	return nil
}
