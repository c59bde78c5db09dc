package sshexec

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/crypto/ssh"

	"orch/internal/testneed"
)

// server is a real sshd on a port of its own.
type server struct {
	t       *testing.T
	dir     string
	port    int
	hostKey ssh.PublicKey
	bin     string // first in the PATH of its sessions
}

// needs skips the test, or fails it under CI, if a program is missing.
func needs(t *testing.T, programs ...string) {
	t.Helper()
	testneed.Time(t)
	testneed.Root(t)
	testneed.Programs(t, programs...)
}

// startServer starts an sshd with an ED25519 host key, and one more of each given type in the file host-TYPE.
func startServer(t *testing.T, keyTypes ...string) *server {
	t.Helper()
	return startServerWith(t, "", keyTypes...)
}

// startServerWith is startServer with settings of sshd_config(5), which override the usual ones.
func startServerWith(t *testing.T, settings string, keyTypes ...string) *server {
	t.Helper()
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin")
	needs(t, "sshd", "ssh", "ssh-keygen", "pgrep")
	s := &server{t: t, dir: t.TempDir()}
	s.bin = s.dir + "/bin"
	for _, d := range []string{s.bin, "/run/sshd"} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	keygen(t, s.dir+"/host", "")
	var err error
	if s.hostKey, err = publicKey(s.dir + "/host"); err != nil {
		t.Fatal(err)
	}
	write(t, 0o600, s.dir+"/authorized", "")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.port = l.Addr().(*net.TCPAddr).Port
	l.Close()
	write(t, 0o600, s.dir+"/config", settings+fmt.Sprintf(`
ListenAddress 127.0.0.1:%d
HostKey %s/host
AuthorizedKeysFile %s/authorized
PidFile none
StrictModes no
PermitRootLogin yes
PasswordAuthentication no
KbdInteractiveAuthentication no
UsePAM no
MaxStartups 100
# The shell must not run the start-up files of whoever runs the tests.
SetEnv HOME=%s PATH=%s:/usr/local/bin:/usr/bin:/bin
`, s.port, s.dir, s.dir, s.dir, s.bin))
	sshd, err := exec.LookPath("sshd")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(sshd, "-D", "-e", "-f", s.dir+"/config")
	for _, keyType := range keyTypes {
		file := s.dir + "/host-" + keyType
		args := []string{"-q", "-t", keyType, "-N", "", "-f", file}
		if keyType == "rsa" {
			args = append(args, "-b", "2048") // faster than the default
		}
		if out, err := exec.Command("ssh-keygen", args...).CombinedOutput(); err != nil {
			t.Fatalf("ssh-keygen: %v: %s", err, out)
		}
		cmd.Args = append(cmd.Args, "-h", file)
	}
	log, err := os.Create(s.dir + "/log")
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		awaitSessions(t, cmd.Process.Pid)
		cmd.Process.Kill()
		cmd.Wait()
		log.Close()
		if t.Failed() {
			text, _ := os.ReadFile(s.dir + "/log")
			t.Logf("sshd: %s", text)
		}
	})
	deadline, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for tick := time.NewTicker(10 * time.Millisecond); ; {
		conn, err := net.Dial("tcp", s.address())
		if err == nil {
			conn.Close()
			tick.Stop()
			return s
		}
		select {
		case <-deadline.Done():
			t.Fatal("sshd does not answer")
		case <-tick.C:
		}
	}
}

// awaitSessions waits until an sshd has no connection left. The process of one would outlive the server.
func awaitSessions(t *testing.T, sshd int) {
	assert.EventuallyWithT(t, func(t *assert.CollectT) {
		children, _ := exec.Command("pgrep", "-aP", strconv.Itoa(sshd)).Output() // it fails if there are none
		assert.Empty(t, string(children), "the test leaves a connection open")
	}, time.Minute, 20*time.Millisecond)
}

func (s *server) address() string     { return "127.0.0.1:" + strconv.Itoa(s.port) }
func (s *server) fingerprint() string { return ssh.FingerprintSHA256(s.hostKey) }

// allow authorizes a key, and returns its file.
func (s *server) allow(key string) string {
	s.t.Helper()
	text, err := os.ReadFile(key + ".pub")
	if err != nil {
		s.t.Fatal(err)
	}
	f, err := os.OpenFile(s.dir+"/authorized", os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		s.t.Fatal(err)
	}
	f.Write(text)
	f.Close()
	return key
}

// host returns the server with a key's file, or "", and the host key to accept,
// or "".
func (s *server) host(key, hostKey string) Destination {
	return Destination{User: "root", Address: "127.0.0.1", Port: s.port, Key: key, HostKey: hostKey}
}

func write(t *testing.T, mode os.FileMode, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	return path
}

func keygen(t *testing.T, file, phrase string) string {
	t.Helper()
	out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", phrase, "-f", file).CombinedOutput()
	if err != nil {
		t.Fatalf("ssh-keygen: %v: %s", err, out)
	}
	return file
}

// home gives the test a home of its own, with an ssh configuration that
// keeps known_hosts there, too.
func home(t *testing.T, config string) (dir string, d *Dialer) {
	t.Helper()
	dir = t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("SSH_AUTH_SOCK", "")
	if err := os.MkdirAll(dir+"/.ssh", 0o700); err != nil {
		t.Fatal(err)
	}
	file := write(t, 0o600, filepath.Join(dir, "config"), fmt.Sprintf(
		"UserKnownHostsFile %s/known\nGlobalKnownHostsFile none\nIdentityFile %s/none\n%s", dir, dir, config))
	return dir, &Dialer{ConfigFile: file}
}

// answers runs a command and fails the test if it doesn't work.
func answers(t *testing.T, d *Dialer, h Destination) Transport {
	t.Helper()
	tr, user, err := d.Dial(t.Context(), h)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tr.Close() })
	s, err := Root(t.Context(), tr, user, nil)
	if err != nil {
		t.Fatal(err)
	}
	out, err := s.Output(t.Context(), `cat; echo "$1 $(id -u)"`, strings.NewReader("from stdin, "), "it's $me")
	if err != nil || out != "from stdin, it's $me 0\n" {
		t.Fatalf("%q, %v", out, err)
	}
	return tr
}

func refuses(t *testing.T, d *Dialer, h Destination, want string) {
	t.Helper()
	tr, _, err := d.Dial(t.Context(), h)
	if err == nil {
		tr.Close()
		t.Fatalf("the login succeeds; want %s", want)
	}
	if !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "try: ssh -v") {
		t.Errorf("%v\nwant %s", err, want)
	}
}
