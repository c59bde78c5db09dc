package firewall

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/godbus/dbus/v5"
	"github.com/vishvananda/netlink"

	"orch/internal/lazyregexp"
)

// Names in firewalld's D-Bus interface, see firewalld.dbus(5).
const (
	firewalldName = "org.fedoraproject.FirewallD1"
	firewalldPath = "/org/fedoraproject/FirewallD1"
	// trustedZone accepts everything, and exists everywhere. A zone of orch's own would take a reload, which discards
	// the operator's runtime configuration.
	trustedZone = "trusted"
)

// firewalld keeps devices in the trusted zone of firewalld's runtime configuration. The zero value is ready.
type firewalld struct {
	bus     *dbus.Conn    // nil: not connected
	done    chan struct{} // closed when the bus's signals have ended
	changed atomic.Bool   // firewalld has started, stopped or reloaded since running was set
	running bool
	current bool     // firewalld has the bindings
	bound   []string // the bindings that it was last asked for
}

// isRunning reports whether firewalld runs. From then on, notify is called when it starts, stops or reloads.
func (f *firewalld) isRunning(ctx context.Context, notify func()) (bool, error) {
	if f.bus == nil || !f.bus.Connected() {
		f.close()
		bus, err := dialBus(ctx)
		if err != nil {
			return false, err
		}
		if bus == nil {
			return false, nil
		}
		if err := f.watch(ctx, bus, notify); err != nil {
			f.close()
			return false, fmt.Errorf("cannot watch firewalld on the system bus: %w", err)
		}
	}
	if f.changed.Swap(false) {
		f.current = false
		call := f.bus.BusObject().CallWithContext(ctx, "org.freedesktop.DBus.NameHasOwner", 0, firewalldName)
		if err := call.Store(&f.running); err != nil {
			f.changed.Store(true)
			return false, fmt.Errorf("cannot ask the system bus for firewalld: %w", err)
		}
	}
	return f.running, nil
}

// dialBus connects to the system bus. It returns nil if the host has none.
func dialBus(ctx context.Context) (*dbus.Conn, error) {
	bus, err := dbus.SystemBusPrivate()
	if err != nil {
		return nil, nil
	}
	defer context.AfterFunc(ctx, func() { bus.Close() })() // neither call has a deadline
	if err = bus.Auth(nil); err == nil {
		err = bus.Hello()
	}
	if err != nil {
		bus.Close()
		return nil, fmt.Errorf("cannot connect to the system bus to find firewalld: %w", err)
	}
	return bus, nil
}

// watch subscribes to the signals after which firewalld has forgotten its runtime configuration.
func (f *firewalld) watch(ctx context.Context, bus *dbus.Conn, notify func()) error {
	signals, done := make(chan *dbus.Signal, 1), make(chan struct{})
	f.bus, f.done = bus, done
	f.changed.Store(true)
	bus.Signal(signals)
	go func() {
		defer close(done)
		for range signals {
			f.changed.Store(true)
			notify()
		}
	}()
	return errors.Join(
		bus.AddMatchSignalContext(ctx, dbus.WithMatchSender(firewalldName), dbus.WithMatchMember("Reloaded")),
		bus.AddMatchSignalContext(ctx, dbus.WithMatchSender("org.freedesktop.DBus"),
			dbus.WithMatchMember("NameOwnerChanged"), dbus.WithMatchArg(0, firewalldName)),
	)
}

func (f *firewalld) close() {
	if f.bus != nil {
		f.bus.Close()
		<-f.done
		f.bus = nil
	}
}

// binding returns the name under which a device is in the zone. It is a pattern that matches only the device: Docker
// fails to set up a bridge whose exact name is in another zone than its own.
func binding(device string) string { return device + "+" }

var bridgeBinding = lazyregexp.New(`^orb[0-9a-f]{6}\+$`)

// trust makes these the devices of this node in the trusted zone. mesh is the name of its mesh's device.
func (f *firewalld) trust(ctx context.Context, devices []string, mesh string) error {
	var want, there []string
	for _, d := range devices {
		want = append(want, binding(d))
	}
	if f.current && slices.Equal(want, f.bound) {
		return nil
	}
	f.current = false
	if err := callZone(ctx, f.bus, "getInterfaces", trustedZone).Store(&there); err != nil {
		return fmt.Errorf("cannot read firewalld's zone %q: %w", trustedZone, err)
	}
	for _, b := range there {
		if slices.Contains(want, b) {
			continue
		}
		// The zone may also have devices of the operator, or of another cluster.
		isOurs := b == binding(mesh) || slices.Contains(f.bound, b) || isOrphan(b)
		if !isOurs {
			continue
		}
		if err := callZone(ctx, f.bus, "removeInterface", trustedZone, b).Err; err != nil {
			return fmt.Errorf("cannot remove %s from firewalld's zone %q: %w", b, trustedZone, err)
		}
	}
	f.bound = want
	for _, b := range want {
		if slices.Contains(there, b) {
			continue
		}
		if err := callZone(ctx, f.bus, "addInterface", trustedZone, b).Err; err != nil {
			return fmt.Errorf("cannot add %s to firewalld's zone %q: %w", b, trustedZone, err)
		}
	}
	f.current = true
	return nil
}

// isOrphan reports whether a binding is for one of orch's bridges that is gone, as after a network was removed while
// no agent ran. A bridge that exists may belong to another cluster on this host.
func isOrphan(binding string) bool {
	if !bridgeBinding.MatchString(binding) {
		return false
	}
	_, err := netlink.LinkByName(strings.TrimSuffix(binding, "+"))
	return errors.As(err, &netlink.LinkNotFoundError{})
}

// callZone calls a method for zones. It never makes the bus start firewalld.
func callZone(ctx context.Context, bus *dbus.Conn, method string, args ...any) *dbus.Call {
	return bus.Object(firewalldName, firewalldPath).
		CallWithContext(ctx, firewalldName+".zone."+method, dbus.FlagNoAutoStart, args...)
}
