// Package install tests the ways to install orch, on fresh hosts with their own /usr. It needs root, and builds the
// last commit, not the working tree.
//
//orch:covers cmd/e2e/install cmd/dist Makefile
package install

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/cmd/internal/version"
	"orch/internal/testneed"
)

// output runs a command that must succeed, and returns its standard output.
func output(t *testing.T, cmd *e2e.Cmd) string {
	t.Helper()
	out, err := cmd.Output()
	require.NoError(t, err)
	return string(out)
}

// sh runs a script on a host, in root's home folder.
func sh(t *testing.T, h *testhosts.Host, script string) string {
	t.Helper()
	return output(t, e2e.On(t, h, "sh", "-ec", "cd /root; export HOME=/root; "+script))
}

// world has two hosts without orch, and a clone of the repository that both of them see.
type world struct {
	*testhosts.Set
	clone, version string
}

func newWorld(t *testing.T) *world {
	testneed.Time(t)
	root, err := filepath.Abs(e2e.Root)
	require.NoError(t, err)
	_, err = os.Stat(filepath.Join(root, ".git"))
	testneed.Machine(t, "a Git checkout", err == nil)
	testneed.That(t, "test hosts", testhosts.Missing())
	e2e.Orch() // lists the sources, so that a change invalidates the cached result
	set, err := testhosts.Up(t.Context(), 2, testhosts.Options{Docker: true, SSH: true, OwnUsr: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, set.Close()) })
	for _, h := range set.Hosts { // otherwise, the tests would change this machine
		mounts := sh(t, h, "cat /proc/mounts")
		for _, dir := range []string{"/usr", "/var", "/etc"} {
			require.Contains(t, mounts, "upperdir="+h.Dir+"/upper"+dir+",")
		}
		sh(t, h, "rm -rf /usr/bin/orch /usr/lib/orch /usr/local/bin/orch /usr/local/lib/orch")
	}
	w := &world{Set: set, clone: filepath.Join(set.Dir, "clone")}
	output(t, e2e.Command(t, "git", "clone", "-q", "file://"+root, w.clone))
	w.version = "orch " + version.Release + "+" + w.inClone(t, "git rev-parse HEAD")[:7] + "\n"
	return w
}

// inClone runs a script in the clone, on this machine, without the settings of a make that runs the tests. It also
// drops GOFLAGS, where -buildvcs=false would keep the commit out of the version.
func (w *world) inClone(t *testing.T, script string) string {
	t.Helper()
	const reset = "unset MAKEFLAGS GOFLAGS PREFIX DESTDIR ARCHES SUDO_USER; "
	cmd := e2e.Command(t, "sh", "-ec", reset+script)
	cmd.Dir = w.clone
	return output(t, cmd)
}

// runTick runs the main job on a host with the orch on its PATH, and returns the IDs of the containers.
func (w *world) runTick(t *testing.T, h *testhosts.Host) string {
	t.Helper()
	require.Equal(t, w.version, sh(t, h, "orch version"))
	prepare := e2e.Command(t, "go", "run", "orch/cmd/demo",
		"-prepare", "-build", "-runtime", "docker")
	prepare.Env = append(os.Environ(), "DOCKER_HOST=unix://"+h.Docker)
	images := strings.Join(strings.Fields(output(t, prepare)), " ")
	require.Contains(t, sh(t, h, "orch new --example tick tick; orch run -d tick/tick.star 2>&1 "+images), "Converged")
	sh(t, h, "curl -fsS --retry 5 --retry-all-errors http://127.0.0.1:8888/")
	containers := w.containers(t, h)
	require.Len(t, strings.Fields(containers), 3)
	return containers
}

func (w *world) containers(t *testing.T, h *testhosts.Host) string {
	return sh(t, h, "docker ps -q --filter name=orch-tick | sort")
}

// planForOtherArch checks that the orch on one host has a binary for another host of the other architecture.
func (w *world) planForOtherArch(t *testing.T, from, to *testhosts.Host) {
	t.Helper()
	arch, machine := "arm64", "aarch64"
	if runtime.GOARCH == arch {
		arch, machine = "amd64", "x86_64"
	}
	uname := fmt.Sprintf("#!/bin/sh\n[ \"$1\" = -m ] && echo %s || /bin/uname \"$@\"\n", machine)
	require.NoError(t, os.WriteFile(to.Path("/usr/local/bin/uname"), []byte(uname), 0o755))
	defer sh(t, to, "rm /usr/local/bin/uname")
	plan := sh(t, from, fmt.Sprintf("echo root@%s key=%s | orch bootstrap --accept-new --dry-run --bin-dir /opt/bin -",
		to.Addr, w.KeyFile()))
	require.Contains(t, plan, "upload orch for "+arch)
}

func TestInstall(t *testing.T) {
	w := newWorld(t)
	t.Run("deb", func(t *testing.T) {
		testneed.Programs(t, "dpkg")
		h := w.Hosts[0]
		w.inClone(t, "make dist PLATFORMS=linux-"+runtime.GOARCH+"; cd bin/dist; sha256sum -c SHA256SUMS")
		install := "dpkg --no-triggers -i " + w.clone + "/bin/dist/*.deb" // the trigger indexes all man pages
		sh(t, h, install+"; test -f /usr/share/man/man1/orch-run.1.gz")
		w.planForOtherArch(t, h, w.Hosts[1])
		before := w.runTick(t, h)

		sh(t, h, install)
		sh(t, h, "echo data >/var/lib/orch/kept; dpkg --no-triggers --purge orch")
		sh(t, h, "test ! -e /usr/bin/orch; test ! -e /usr/lib/orch; test -e /var/lib/orch/kept")
		sh(t, h, install)
		require.Contains(t, sh(t, h, "orch stack ls"), "tick")
		require.Equal(t, before, w.containers(t, h), "an upgrade and a removal restart no task")
	})
	t.Run("make install", func(t *testing.T) {
		h := w.Hosts[1]
		w.inClone(t, "make install DESTDIR=$PWD/../staged PREFIX=/usr; test -x ../staged/usr/bin/orch")
		refusal := sh(t, h, "cd "+w.clone+"; ! setpriv --reuid 65534 --regid 65534 --clear-groups make install 2>&1")
		require.Contains(t, refusal, "make install PREFIX=$HOME/.local")

		// As under sudo, it installs what the user has built, and needs no Go.
		const list = "find /usr/local/bin /usr/local/lib /usr/local/share -maxdepth 3 -name '*orch*' | sort"
		sh(t, h, "make -C "+w.clone+" uninstall; touch /usr/local/bin/orch-other")
		fresh := sh(t, h, list)
		sh(t, h, "cd "+w.clone+"; export SUDO_USER=user; make install; make install")
		require.Contains(t, sh(t, h, list), "/usr/local/share/man/man1/orch-run.1\n")
		require.NoError(t, os.Rename(w.clone, w.clone+".away"))
		w.planForOtherArch(t, h, w.Hosts[0])
		before := w.runTick(t, h)

		sh(t, h, "make -C "+w.clone+".away uninstall")
		require.Equal(t, fresh, sh(t, h, list))
		require.Equal(t, before, w.containers(t, h), "a removal stops no task")
	})
}
