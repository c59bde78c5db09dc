package sshexec

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Whatever lets ssh in lets a Dialer in, without a prompt, although the server also offers passwords.
func TestWhateverWorksWithSSH(t *testing.T) {
	s := startServerWith(t, "PasswordAuthentication yes")
	keys := t.TempDir()
	key := s.allow(keygen(t, keys+"/id", ""))
	serveAgent(t, keys+"/an agent", key)
	require.NoError(t, os.Link(key+".pub", keys+"/public.pub"))
	t.Setenv("KEYS", keys)
	const trusts = "StrictHostKeyChecking accept-new\n"
	for name, config := range map[string]string{
		"1Password (basecamp/kamal#1659)": trusts + "IdentityAgent \"KEYS/an agent\"\nIdentityFile KEYS/public.pub\n" +
			"IdentitiesOnly yes",
		"a variable in a path": trusts + "IdentityFile ${$}/id",
		"Vagrant":              "StrictHostKeyChecking no\nIdentityFile KEYS/id",
		"single quotes":        trusts + "IdentityFile KEYS/id\nHostName '127.0.0.1'",
	} {
		t.Run(name, func(t *testing.T) {
			config = strings.NewReplacer("KEYS", keys, "${$}", "${KEYS}").Replace(config)
			_, d := home(t, fmt.Sprintf("%s\nHostName 127.0.0.1\nPort %d\nUser root", config, s.port))
			d.Ask = func(prompt string) (string, error) {
				t.Errorf("it asks: %s", prompt)
				return "", errors.New("no answer")
			}
			answers(t, d, Destination{Address: "far"})
			out, err := exec.Command("ssh", "-F", d.ConfigFile, "-o", "BatchMode=yes", "far", "true").CombinedOutput()
			require.NoError(t, err, "ssh itself: %s", out)
		})
	}
}

// A login that needs a second factor is made once, and shared by ControlMaster.
func TestUsersMaster(t *testing.T) {
	s := startServer(t)
	dir, d := home(t, "ControlPath "+s.dir+"/master\nStrictHostKeyChecking accept-new")
	ssh := func(args ...string) {
		args = append(append(d.flags(s.host("", "")), args...), "127.0.0.1")
		require.NoError(t, exec.Command("ssh", args...).Run())
	}
	ssh("-i", s.allow(keygen(t, dir+"/id", "")), "-MNf")
	defer ssh("-O", "exit")
	require.NoError(t, answers(t, d, s.host("", "")).Close())
	ssh("-O", "check")
	refuses(t, d, s.host("", s.fingerprint()), "unable to authenticate")
}

func TestOneSessionForEachConnection(t *testing.T) {
	s := startServerWith(t, "MaxSessions 1")
	dir, d := home(t, "")
	host := s.host(s.allow(keygen(t, dir+"/id", "")), s.fingerprint())
	for _, d := range []*Dialer{d, {ConfigFile: d.ConfigFile, System: true}} {
		shell := &Shell{Transport: answers(t, d, host)}
		stdin, hold := io.Pipe()
		out, stdout := io.Pipe()
		ended := make(chan error)
		go func() {
			_, _, err := shell.RunScript(t.Context(), "echo; cat", stdin, stdout)
			ended <- errors.Join(err, stdout.Close())
		}()
		_, err := out.Read(make([]byte, 1))
		require.NoError(t, err)
		second, err := shell.Output(t.Context(), "echo second", nil)
		require.NoError(t, errors.Join(err, hold.Close(), <-ended))
		require.Equal(t, "second\n", second)
	}
}

// The cases are those of ansible/ansible#14309 and #24115. sshd runs a command as `SHELL -c COMMAND`.
func TestAnyLoginShell(t *testing.T) {
	for _, shell := range []string{"bash", "tcsh", "fish", "busybox"} {
		t.Run(shell, func(t *testing.T) {
			needs(t, shell)
			shell = strings.Replace(shell, "busybox", "busybox sh", 1)
			s := startServerWith(t,
				`ForceCommand printf Welcome; echo Hello >&2; exec `+shell+` -c "$SSH_ORIGINAL_COMMAND"`)
			dir, d := home(t, "")
			sh := &Shell{Transport: answers(t, d, s.host(s.allow(keygen(t, dir+"/id", "")), s.fingerprint()))}
			const odd = "it's \\' a\\\\b\\n !! !x $HOME `id` %s \\c é\n\t\"*\"\n"
			out, err := sh.Output(t.Context(), "printf '%s|' \"$@\" '\\\\'\necho $#", nil, odd, "", "-n")
			require.NoError(t, err)
			require.Equal(t, odd+`||-n|\\|3`+"\n", out)
			_, err = sh.Output(t.Context(), "echo the reason; exit 1", nil)
			require.EqualError(t, err, "the reason")
		})
	}
}

func TestLoginShellThatPrintsAtItsExit(t *testing.T) {
	s := startServerWith(t, `ForceCommand trap "echo bye" EXIT; eval "$SSH_ORIGINAL_COMMAND"`)
	dir, d := home(t, "")
	answers(t, d, s.host(s.allow(keygen(t, dir+"/id", "")), s.fingerprint()))
}

// Cloud images answer a login as root with advice, whatever its command.
func TestLoginThatRunsNoCommand(t *testing.T) {
	for _, exit := range []string{"0", "142"} {
		s := startServerWith(t, "ForceCommand echo Please login as ubuntu.; echo; exit "+exit)
		dir, d := home(t, "")
		tr, user, err := d.Dial(t.Context(), s.host(s.allow(keygen(t, dir+"/id", "")), s.fingerprint()))
		require.NoError(t, err)
		_, err = Root(t.Context(), tr, user, nil)
		require.ErrorContains(t, errors.Join(err, tr.Close()), "Please login as ubuntu.")
	}
}

// ssh only takes a # for the start of a comment if it begins a word: see argv_split in OpenSSH's misc.c.
func TestNumberSignInAValue(t *testing.T) {
	file := write(t, 0o600, t.TempDir()+"/config",
		"## Work\nUser me # not root\nUserKnownHostsFile /team#2/known #shared\nGlobalKnownHostsFile none")
	c, err := readConfiguration(file)
	require.NoError(t, err)
	far := c.lookup("", "far", 0)
	require.Equal(t, "me", far.user)
	require.Equal(t, []string{"/team#2/known"}, far.known)
}
