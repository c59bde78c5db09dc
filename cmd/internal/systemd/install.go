package systemd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/engine/membership/datadir"
	"orch/internal/atomicfile"
)

// installedBinary is where a binary is copied that isn't installed yet, as by `orch bootstrap`.
const installedBinary = "/usr/local/bin/orch"

// enabledPath is a link to the unit once that is enabled. The unit of the .deb and the .rpm is in /usr, and counts only
// then: its presence doesn't mean that it runs this host's node.
const enabledPath = "/etc/systemd/system/multi-user.target.wants/" + Name

// host is what decides whether the unit can be installed.
type host struct {
	booted    bool   // systemd runs
	root      bool   // this process is root's
	unit      string // the content of the installed unit file; "": there is none
	unitInUse bool   // its data folder belongs to a node of a cluster
}

func thisHost() (host, error) {
	_, err := os.Stat("/run/systemd/system") // see sd_booted(3)
	h := host{booted: err == nil, root: os.Geteuid() == 0}
	text, err := os.ReadFile(Path)
	if errors.Is(err, os.ErrNotExist) {
		text, err = os.ReadFile(enabledPath)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return h, err
	}
	h.unit = string(text)
	if dir := dataDir(h.unit); dir != "" {
		f, err := datadir.Read(dir)
		h.unitInUse = err == nil && f.Membership() != nil
	}
	return h, nil
}

// CheckInstall returns why the unit can't be installed for a data folder, or nil.
func CheckInstall(dir string) error {
	h, err := thisHost()
	if err != nil {
		return err
	}
	return h.checkInstall(dir)
}

func (h host) checkInstall(dir string) error {
	switch other := dataDir(h.unit); {
	case !h.booted:
		return errors.New("this host doesn't run systemd")
	case !h.root:
		return errors.New("only root can install a systemd unit")
	case isBelow(dir, os.TempDir(), "/tmp", "/var/tmp", "/run", "/dev/shm"):
		return fmt.Errorf("the data folder %s is temporary", dir)
	case h.unit != "" && other == "":
		return fmt.Errorf("%s exists and was not written by orch", Path)
	case other != dir && h.unitInUse:
		return fmt.Errorf("%s already runs another node, with the data folder %s", Name, other)
	}
	return CheckPath(dir)
}

func isBelow(name string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(name+"/", folder+"/") })
}

// Install writes and enables the unit for a data folder that passes CheckInstall, and returns the binary that it runs.
// That is this program, or a copy if this one isn't in /usr or /opt: root must not run at boot what a user can replace
// or remove. The unit gets the variables of this process that affect a daemon, such as DOCKER_HOST.
func Install(ctx context.Context, dir string) (binary string, err error) {
	if binary, err = os.Executable(); err != nil {
		return "", err
	}
	if !isBelow(binary, "/usr", "/opt") || CheckPath(binary) != nil {
		content, err := os.ReadFile(binary)
		if err != nil {
			return "", err
		}
		binary = installedBinary
		if err := write(binary, content, 0o755); err != nil {
			return "", err
		}
	}
	if err := write(filepath.Join(dir, EnvironmentFile), []byte(environment(os.Environ())), 0o600); err != nil {
		return "", err
	}
	if err := write(Path, []byte(Unit(binary, dir)), 0o644); err != nil {
		return "", err
	}
	if err := systemctl(ctx, "daemon-reload"); err != nil {
		return "", err
	}
	return binary, systemctl(ctx, "enable", Name)
}

func write(name string, content []byte, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	if err := atomicfile.WriteFile(name, content, mode); err != nil {
		return err
	}
	if restorecon, err := exec.LookPath("restorecon"); err == nil {
		_ = exec.Command(restorecon, name).Run() // it fails where SELinux is off
	}
	return nil
}

// Manages reports whether the unit runs orch with a data folder, and this process may control it.
func Manages(dir string) bool {
	h, err := thisHost()
	if err != nil {
		return false
	}
	return h.booted && h.root && dataDir(h.unit) == dir
}

// Start starts the unit. It returns when the process exists, which is before orch answers.
func Start(ctx context.Context) error { return systemctl(ctx, "start", Name) }

// Stop stops the unit until Start or the next boot. Tasks keep running.
func Stop(ctx context.Context) error { return systemctl(ctx, "stop", Name) }

// systemctlTimeout limits the wait for a job that stays queued in systemd. It is well above the unit's TimeoutStopSec.
const systemctlTimeout = 10 * time.Minute

func systemctl(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, systemctlTimeout)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		err = cmp.Or(ctx.Err(), err) // otherwise it would only say that systemctl was killed
		return fmt.Errorf("`systemctl %s` failed (%w): %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
