package testhosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
)

// path is the PATH of hosts.
const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// owned are the folders that start with the machine's content and are then the
// host's; empty are those that start empty, as do /run, /tmp and /dev/shm,
// which are on tmpfs.
var (
	owned = []string{"/etc", "/opt", "/usr/local", "/var"}
	empty = []string{"/home", "/root"}
)

// Host is one of a Set.
type Host struct {
	Name    string // also its hostname; all hosts of a set know each other's
	Addr    string // IPv4
	Outside string // IPv4 of the NAT that it is behind; empty: it is behind none
	Dir     string // holds the files of the host that outlive it
	Docker  string // its dockerd's socket, as seen from the machine

	set  *Set
	port string // of the switch
	ns   *namespace
	nat  *nat // nil: it is behind none
}

func (h *Host) boot(ctx context.Context, o Options) (err error) {
	for _, dir := range empty {
		if err := os.MkdirAll(filepath.Join(h.Dir, dir), 0o755); err != nil {
			return err
		}
	}
	overlays := strings.Join(owned, " ")
	if o.OwnUsr {
		overlays = strings.Replace(overlays, "/usr/local", "/usr", 1)
	}
	h.ns, err = hold(syscall.CLONE_NEWNS|syscall.CLONE_NEWUTS|syscall.CLONE_NEWPID|syscall.CLONE_NEWNET, hostScript,
		"NAME="+h.Name, "SET="+h.set.Dir, "DIR="+h.Dir, "HOSTS="+h.set.names(),
		"OWNED="+overlays, "EMPTY="+strings.Join(empty, " "))
	if err != nil {
		return err
	}
	if err := h.link(ctx); err != nil {
		return err
	}
	if err := run(h.Command(ctx, "sh", "-ec", networkScript, "sh", h.Addr)); err != nil {
		return err
	}
	if o.Rented {
		if err := run(h.Command(ctx, "sh", "-ec", rentedScript, "sh", h.set.fabric.privateSubnet()+".1")); err != nil {
			return err
		}
	}
	if h.nat != nil {
		if err := run(h.Command(ctx, "ip", "route", "add", "default", "via", h.nat.inside)); err != nil {
			return err
		}
	}
	if o.SSH {
		if err := h.startSSH(ctx); err != nil {
			return err
		}
	}
	if o.Docker {
		return h.StartDocker(ctx)
	}
	return nil
}

// link creates the host's eth0.
func (h *Host) link(ctx context.Context) (err error) {
	switch f := h.set.fabric; {
	case h.Outside == "":
		return f.plug(ctx, h.port, h.ns.pid)
	case h.set.options.Rented:
		return errors.Join(f.plug(ctx, h.port, h.ns.pid), f.ip(ctx, "link set %s mtu 1450 master private", h.port))
	}
	h.nat, err = h.set.fabric.newNAT(ctx, h)
	return err
}

// names returns the lines of /etc/hosts for all hosts.
func (s *Set) names() string {
	var b strings.Builder
	for _, h := range s.Hosts {
		fmt.Fprintf(&b, `%s %s\n`, h.Addr, h.Name)
	}
	return b.String()
}

func (h *Host) halt() error {
	if h.ns == nil {
		return nil
	}
	inside, err := h.inside()
	for _, pid := range inside {
		wakeParent(pid)
	}
	closed := make(chan struct{})
	go thawUntil(closed, withChildren(inside))
	err = errors.Join(err, h.ns.close())
	close(closed)
	if h.nat != nil {
		err = errors.Join(err, h.nat.close())
	}
	h.ns = nil
	return err
}

// Command returns a command that runs a program on the host, as root, in /, with
// this process's environment except for PATH. Its process is outside the host
// and waits for the one inside. Both are in a process group of their own, which
// is killed when ctx ends. Use Signal to signal the process inside.
func (h *Host) Command(ctx context.Context, name string, args ...string) *exec.Cmd {
	words := []string{"--target", strconv.Itoa(h.ns.pid), "--mount", "--uts", "--net", "--pid", "--", name}
	cmd := exec.CommandContext(ctx, "nsenter", append(words, args...)...)
	for _, kv := range os.Environ() {
		if key, _, _ := strings.Cut(kv, "="); key != "DOCKER_HOST" && key != "TMPDIR" && key != "PATH" {
			cmd.Env = append(cmd.Env, kv)
		}
	}
	cmd.Env = append(cmd.Env, "PATH="+h.set.docker+":"+path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return cmd
}

// Path returns the path of a host's file as seen from the machine.
func (h *Host) Path(inside string) string {
	return filepath.Join("/proc", strconv.Itoa(h.ns.pid), "root", inside)
}

// Cut takes the host's link down, so that it is unreachable and reaches no other.
func (h *Host) Cut() error { return h.set.fabric.ip(context.Background(), "link set %s down", h.port) }

// Heal reverts Cut.
func (h *Host) Heal() error { return h.set.fabric.ip(context.Background(), "link set %s up", h.port) }

// Crash kills all processes of the host at once, including those in containers. Unlike a power cut, it loses no data
// that wasn't synced. Until Boot returns, no other method of the host may be called.
func (h *Host) Crash() error {
	if err := h.halt(); err != nil {
		return err
	}
	// The kernel removes the link with the host's namespace, but only some time later.
	_ = h.set.fabric.ip(context.Background(), "link delete %s", h.port)
	return nil
}

// Wipe deletes all files of a host that has crashed, so that Boot starts an empty one with its name and address.
func (h *Host) Wipe() error { return os.RemoveAll(h.Dir) }

// Boot starts a host that has crashed, with its files and its daemons, but for orch.
func (h *Host) Boot(ctx context.Context) error { return h.boot(ctx, h.set.options) }
