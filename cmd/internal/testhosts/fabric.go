package testhosts

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
)

// fabric is the switch that connects the hosts. It is in a network namespace of
// its own, hidden from firewalls and other Docker daemons. A link connects it to
// this process's namespace, from which the hosts can be reached.
type fabric struct {
	*namespace
	number int
}

// newFabric creates a switch with a free number. The name of the link to this
// process's namespace is the lock on the number.
func newFabric(ctx context.Context) (*fabric, error) {
	n, err := hold(syscall.CLONE_NEWNET, "ip link add sw type bridge; ip link set sw up; ip link set lo up")
	if err != nil {
		return nil, err
	}
	f := &fabric{namespace: n}
	for f.number = 1; f.number < 255; f.number++ {
		link := "orchsw" + strconv.Itoa(f.number)
		err = ip(ctx, "link add %s type veth peer name out netns %d", link, f.pid)
		if err != nil && strings.Contains(err.Error(), "File exists") {
			continue
		}
		if err == nil {
			err = errors.Join(
				f.ip(ctx, "link set out master sw up"),
				ip(ctx, "addr add %s.1/24 dev %s", f.subnet(), link),
				ip(ctx, "link set %s up", link))
		}
		if err != nil {
			return nil, errors.Join(err, f.close())
		}
		return f, nil
	}
	return nil, errors.Join(errors.New("too many sets of hosts on this machine"), f.close())
}

// subnet returns the first three numbers of all addresses.
func (f *fabric) subnet() string { return "10.78." + strconv.Itoa(f.number) }

func (f *fabric) addr(i int) string { return fmt.Sprintf("%s.%d", f.subnet(), 11+i) }

// plug connects a port of the switch with eth0 of a process's namespace.
func (f *fabric) plug(ctx context.Context, port string, pid int) error {
	if err := f.ip(ctx, "link add %s type veth peer name eth0 netns %d", port, pid); err != nil {
		return err
	}
	return f.ip(ctx, "link set %s master sw up", port)
}

func (f *fabric) close() error {
	// The kernel removes links with their namespace, but a moment later.
	_ = ip(context.Background(), "link del orchsw%d", f.number)
	return f.namespace.close()
}

// ip runs ip in the switch's namespace.
func (f *fabric) ip(ctx context.Context, format string, args ...any) error {
	enter := []string{"--target", strconv.Itoa(f.pid), "--net", "ip"}
	words := strings.Fields(fmt.Sprintf(format, args...))
	return run(exec.CommandContext(ctx, "nsenter", append(enter, words...)...))
}

func ip(ctx context.Context, format string, args ...any) error {
	return run(exec.CommandContext(ctx, "ip", strings.Fields(fmt.Sprintf(format, args...))...))
}
