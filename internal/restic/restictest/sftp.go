package restictest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
	"orch/internal/testneed"
)

// SFTP is OpenSSH's server on the loopback interface. It serves a temporary folder to the test's user.
type SFTP struct {
	URL    string // of a target
	Dir    string // that the URL names
	Access restic.Access

	KeyFile, KnownHostsFile string // have Access, for `orch backup target add`
}

// NewSFTP serves until the test ends.
func NewSFTP(t testing.TB) *SFTP {
	t.Helper()
	sshd, keygen := needProgram(t, "sshd"), needProgram(t, "ssh-keygen")
	needProgram(t, "ssh")
	if os.Geteuid() == 0 {
		require.NoError(t, os.MkdirAll("/run/sshd", 0o755)) // for privilege separation; the service would create it
	}
	me, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	testneed.Machine(t, "a user who may log in", err == nil && me.Username != "nobody")
	dir := t.TempDir()
	newKey := func(name string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, exec.Command(keygen, "-q", "-t", "ed25519", "-N", "", "-f", path).Run())
		return path
	}
	hostKey, config := newKey("host_key"), filepath.Join(dir, "sshd_config")
	s := &SFTP{Dir: t.TempDir(), KeyFile: newKey("key"), KnownHostsFile: filepath.Join(dir, "known_hosts")}
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "HostKey %q\nAuthorizedKeysFile %q\n"+
		"StrictModes no\nUsePAM no\nAuthenticationMethods publickey\nDisableForwarding yes\n"+
		"Subsystem sftp internal-sftp\nForceCommand internal-sftp\n",
		hostKey, s.KeyFile+".pub"), 0o600))

	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	var serving sync.WaitGroup
	t.Cleanup(func() {
		l.Close()
		serving.Wait()
	})
	serving.Go(func() { // like inetd, so that no other test can take the port
		for {
			conn, err := l.AcceptTCP()
			if err != nil {
				return
			}
			socket, err := conn.File()
			conn.Close()
			if err != nil {
				continue
			}
			cmd := exec.CommandContext(t.Context(), sshd, "-i", "-e", "-f", config)
			cmd.Stdin = socket
			cmd.Stdout = socket
			cmd.Stderr = t.Output()
			if cmd.Start() == nil {
				serving.Go(func() { cmd.Wait() })
			}
			socket.Close()
		}
	})

	public, err := os.ReadFile(hostKey + ".pub")
	require.NoError(t, err)
	s.Access.SSHKey, err = os.ReadFile(s.KeyFile)
	require.NoError(t, err)
	s.Access.HostKeys = fmt.Sprintf("[127.0.0.1]:%d %s", l.Addr().(*net.TCPAddr).Port, public)
	require.NoError(t, os.WriteFile(s.KnownHostsFile, []byte(s.Access.HostKeys), 0o600))
	s.URL = fmt.Sprintf("sftp://%s@%s/%s", me.Username, l.Addr(), s.Dir)
	return s
}
