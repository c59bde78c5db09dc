// Package library tests the scripts of playbooks/lib without containers, on this machine's PostgreSQL.
//
//orch:covers cmd/e2e/library playbooks/lib/postgres* playbooks/lib/mariadb*
package library

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/testneed"
	"orch/playbooks"
)

const (
	nobody        = 65534 // PostgreSQL refuses to run as root
	scriptTimeout = 5 * time.Minute
)

// A sandbox is a folder that stands in for a container. It has the library in lib, and testdata/fixtures.sh describes
// the rest.
type sandbox struct {
	t    *testing.T
	dir  string
	path string // the value of PATH
}

func newSandbox(t *testing.T) *sandbox {
	testneed.Time(t)
	testneed.Programs(t, "flock", "setsid")
	servers, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres") // the pattern is valid
	if len(servers) == 0 {
		testneed.Programs(t, "/usr/lib/postgresql/VERSION/bin/postgres")
	}
	t.Parallel()
	dir, err := os.MkdirTemp("", "library") // others can't enter t.TempDir, and its path is too long for a socket
	require.NoError(t, err)
	s := &sandbox{t: t, dir: dir, path: dir + "/image:" + filepath.Dir(servers[len(servers)-1]) + ":/usr/bin:/bin"}
	if os.Getuid() == 0 {
		require.NoError(t, os.Chown(dir, nobody, nobody))
	}
	for name, content := range playbooks.LibraryFolder(".") {
		s.install("lib/"+name, content)
	}
	s.installFolder("testdata", ".")
	s.must("mkdir volume tmp")
	t.Cleanup(func() {
		s.must("stop_servers")
		require.NoError(t, os.RemoveAll(dir))
	})
	return s
}

// install writes a script whose paths in a container lead into the sandbox instead.
func (s *sandbox) install(name string, content []byte) {
	paths := strings.NewReplacer(
		"/tmp/orch-", s.dir+"/tmp/orch-",
		"/var/lib/mysql", s.dir+"/volume",
		"/var/run/postgresql", s.dir+"/tmp",
		"--listen_addresses='*'", "--listen_addresses=",
		"/opt/orch", s.dir+"/lib/postgres/scripts",
	)
	file := filepath.Join(s.dir, name)
	require.NoError(s.t, os.MkdirAll(filepath.Dir(file), 0o755))
	syscall.ForkLock.RLock() // a child of another test would keep the file open, and it couldn't be run
	defer syscall.ForkLock.RUnlock()
	require.NoError(s.t, os.WriteFile(file, []byte(paths.Replace(string(content))), 0o755))
}

func (s *sandbox) installFolder(from, to string) {
	for name, content := range readFiles(s.t, from) {
		s.install(filepath.Join(to, name), content)
	}
}

// readFiles returns the regular files below a folder, by their paths from there.
func readFiles(t *testing.T, dir string) map[string][]byte {
	files := map[string][]byte{}
	folder := os.DirFS(dir)
	require.NoError(t, fs.WalkDir(folder, ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			files[name], err = fs.ReadFile(folder, name)
		}
		return err
	}))
	return files
}

// run runs shell code after testdata/fixtures.sh, and returns what it has printed. Its $0 is among the archive's
// scripts, which find each other by that.
func (s *sandbox) run(code string, env ...string) (stdout, stderr string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), scriptTimeout) // the test's own ends before its cleanup
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", ". ./fixtures.sh\n"+code, s.dir+"/lib/postgres/scripts/archive/test")
	cmd.Dir = s.dir
	cmd.Env = append([]string{"PATH=" + s.path}, env...)
	cmd.WaitDelay = scriptTimeout
	if os.Getuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	var out, messages bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &messages
	err = cmd.Run()
	require.NoError(s.t, ctx.Err(), code)
	return strings.TrimSpace(out.String()), messages.String(), err
}

// must runs shell code in which no command may fail, and returns its output.
func (s *sandbox) must(code string) string {
	s.t.Helper()
	stdout, stderr, err := s.run("set -e\n" + code)
	require.NoError(s.t, err, "%s\n%s\n%s", code, stdout, stderr)
	return stdout
}
