// Package vm_test runs orch on Debian guests under QEMU, for what namespaces can't show: systemd as PID 1, cgroups
// version 2, the kernel's WireGuard, a reboot and a power cut. `.ci/vm` prepares the folder $ORCH_VM and a
// network namespace for it; without that, the tests are skipped.
package vm_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/internal/shellwords"
	"orch/internal/testneed"
)

// patience is how long a test waits for what must happen. Software emulation on a busy machine is slow.
const patience = 8 * time.Minute

// lab is a bridge for up to two guests, and an operator's machine that reaches them.
type lab struct {
	t      *testing.T // its log gets the commands
	files  string     // $ORCH_VM: the guests' system and the programs under test
	dir    string     // the operator's home folder
	v1, v2 *guest
}

type guest struct {
	lab        *lab
	number     int
	cpus       int
	name, addr string
	qemu       *exec.Cmd // nil: it is switched off
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, files: os.Getenv("ORCH_VM"), dir: t.TempDir()}
	testneed.Machine(t, "the guests that `.ci/vm` prepares", l.files != "")
	l.local(t, `[ -z "$(ip route)" ] || { echo "this test needs an empty network namespace"; exit 1; }
		ip link set lo up; ip link add sw type bridge; ip addr add 10.79.0.1/24 dev sw; ip link set sw up`)
	t.Cleanup(func() { l.removeLink("sw") })
	l.write(t, "ssh_config", strings.Join([]string{
		"User admin", "IdentityFile " + l.files + "/id", "UserKnownHostsFile " + l.dir + "/known_hosts",
		"StrictHostKeyChecking accept-new", "BatchMode yes", "ConnectTimeout 30", "ServerAliveInterval 20",
		"LogLevel ERROR\n",
	}, "\n"))
	return l
}

// removeLink frees a network device's name for the next test.
func (l *lab) removeLink(name string) {
	must(l.t)(l.command(context.Background(), nil, "ip", "link", "delete", name))
}

func (l *lab) guests() []*guest { return []*guest{l.v1, l.v2} }

func (l *lab) newGuest(t *testing.T, n, cpus int) *guest {
	g := &guest{lab: l, number: n, cpus: cpus, name: fmt.Sprintf("v%d", n), addr: fmt.Sprintf("10.79.0.1%d", n)}
	l.local(t, fmt.Sprintf("ip tuntap add %[1]s mode tap; ip link set %[1]s master sw up\n"+
		"cp --sparse=always %[2]s %[1]s.img", g.name, shellwords.Quote(l.files+"/disk.img")))
	t.Cleanup(func() {
		if t.Failed() && g.qemu != nil {
			_, _ = g.try(context.Background(), nil, "journalctl --no-pager -u orch -n 40") // for the log
		}
		g.cutPower()
		l.removeLink(g.name)
	})
	g.switchOn(t)
	return g
}

func (g *guest) switchOn(t *testing.T) {
	g.qemu = exec.Command("qemu-system-x86_64", "-accel", "tcg", "-cpu", "max", "-m", "1536", "-nodefaults",
		"-smp", strconv.Itoa(g.cpus),
		"-display", "none", "-serial", "file:"+g.name+".console", "-device", "virtio-rng-pci",
		"-kernel", g.lab.files+"/vmlinuz", "-initrd", g.lab.files+"/initrd.img",
		"-append", "root=/dev/vda rw console=ttyS0 mitigations=off systemd.hostname="+g.name,
		"-drive", "if=virtio,format=raw,file="+g.name+".img",
		"-netdev", "tap,id=net,script=no,downscript=no,ifname="+g.name,
		"-device", fmt.Sprintf("virtio-net-pci,netdev=net,mac=52:54:00:00:00:0%d", g.number))
	g.qemu.Dir, g.qemu.Stderr = g.lab.dir, os.Stderr
	g.qemu.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := g.qemu.Start(); err != nil {
		t.Fatal(err)
	}
}

// cutPower kills QEMU. What the guest's kernel hasn't written to its disk is lost.
func (g *guest) cutPower() {
	if g.qemu != nil {
		_ = g.qemu.Process.Kill()
		_ = g.qemu.Wait() // it reports the signal
		g.qemu = nil
	}
}

func (g *guest) waitForBoot(t *testing.T) {
	t.Helper()
	g.until(t, "systemctl is-active docker")
}

// reboot shuts guests down in order, and returns when they are up again.
func reboot(t *testing.T, guests ...*guest) {
	t.Helper()
	for _, g := range guests {
		g.run(t, "touch /run/old-boot; systemd-run --quiet --on-active=1 systemctl reboot")
	}
	for _, g := range guests {
		g.until(t, "[ ! -e /run/old-boot ]; systemctl is-active docker")
	}
}

// try runs a script as root. It ends at the first command that fails.
func (g *guest) try(ctx context.Context, stdin io.Reader, script string) (string, error) {
	return g.lab.command(ctx, stdin, "ssh", "-F", "ssh_config", g.addr, "sudo sh -ec "+shellwords.Quote(script))
}

func (g *guest) run(t *testing.T, script string) string {
	t.Helper()
	return must(t)(g.try(t.Context(), nil, script))
}

// until repeats a script until it succeeds.
func (g *guest) until(t *testing.T, script string) {
	t.Helper()
	until(t, "", func() (string, error) { return g.try(t.Context(), nil, script) })
}

// upload copies a file of $ORCH_VM into a folder of the guest.
func (g *guest) upload(t *testing.T, program, folder string) {
	t.Helper()
	f, err := os.Open(filepath.Join(g.lab.files, program))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	must(t)(g.try(t.Context(), f, fmt.Sprintf("mkdir -p %s; cd %[1]s; cat >%s; chmod 755 %[2]s", folder, program)))
}

// command runs a program on the operator's machine and returns all of its output.
func (l *lab) command(ctx context.Context, stdin io.Reader, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cmd := e2e.Logged(l.t, exec.CommandContext(ctx, program, args...))
	var out bytes.Buffer
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = l.dir, stdin, &out, &out
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + l.dir, "ORCH_HOME=" + l.dir + "/home"}
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s %s: %w", filepath.Base(program), strings.Join(args, " "), err)
	}
	return out.String(), nil
}

func (l *lab) local(t *testing.T, script string) {
	t.Helper()
	must(t)(l.command(t.Context(), nil, "sh", "-ec", script))
}

// tryOrch runs the CLI with the words of a line.
func (l *lab) tryOrch(t *testing.T, line string) (string, error) {
	return l.command(t.Context(), nil, l.files+"/orch", strings.Fields(line)...)
}

func (l *lab) orch(t *testing.T, line string) string {
	t.Helper()
	return must(t)(l.tryOrch(t, line))
}

func (l *lab) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(l.dir, name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// must returns a function that takes the results of a command, and returns its output if it has succeeded.
func must(t *testing.T) func(string, error) string {
	return func(out string, err error) string {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return out
	}
}

// until repeats try until it succeeds with an output that contains want.
func until(t *testing.T, want string, try func() (string, error)) {
	t.Helper()
	tick, end := time.Tick(2*time.Second), time.After(patience)
	for {
		out, err := try()
		if err == nil && strings.Contains(out, want) {
			return
		}
		select {
		case <-tick:
		case <-end:
			t.Fatalf("want %q, got %v\n%s", want, err, out)
		}
	}
}

func contains(t *testing.T, got string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			t.Errorf("%q is missing in:\n%s", w, got)
		}
	}
}
