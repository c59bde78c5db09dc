package e2e

import (
	"bufio"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// recorded is a test whose log can be read.
type recorded struct {
	*testing.T
	log *strings.Builder
}

func (r recorded) Output() io.Writer { return r.log }

// logAfter returns the log of a test that has ended.
func logAfter(t *testing.T, test func(t testing.TB)) string {
	var log strings.Builder
	t.Run("logged", func(t *testing.T) { test(recorded{t, &log}) })
	return log.String()
}

func TestOutputIsLoggedThoughTheTestDropsIt(t *testing.T) {
	log := logAfter(t, func(t testing.TB) {
		require.Error(t, Command(t, "sh", "-c", "echo one; printf two >&2; exit 3").Run())
		out, err := Command(t, "sh", "-c", "echo warning >&2").Output()
		require.NoError(t, err)
		require.Empty(t, out)
		require.Error(t, Command(t, "/missing").Run())
	})
	require.Equal(t, `$ sh -c 'echo one; printf two >&2; exit 3'  # exit status 3
one
two
$ sh -c 'echo warning >&2'  # ok
warning
$ /missing  # fork/exec /missing: no such file or directory
`, log)
}

func TestPollingIsLoggedOnce(t *testing.T) {
	log := logAfter(t, func(t testing.TB) {
		for _, word := range []string{"a", "b", "a", "b"} {
			require.NoError(t, Command(t, "echo", word).Run())
		}
	})
	require.Equal(t, "$ echo a  # ok\na\n$ echo b  # ok\nb\n", log)
}

func TestACommandThatOutlivesItsTestIsLogged(t *testing.T) {
	var cmd *Cmd
	log := logAfter(t, func(t testing.TB) {
		cmd = Command(t, "yes")
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		require.True(t, bufio.NewScanner(out).Scan())
	})
	require.Error(t, cmd.Wait())
	require.Contains(t, log, "$ yes  # not waited for\ny\n")
}

func TestLongOutputIsCutOnlyInTheLog(t *testing.T) {
	text := "first" + strings.Repeat(".", 2*excerptPart) + "last"
	log := logAfter(t, func(t testing.TB) {
		cat := Command(t, "cat")
		cat.Stdin = strings.NewReader(text)
		out, err := cat.CombinedOutput()
		require.NoError(t, err)
		require.Equal(t, text, string(out))
	})
	require.Regexp(t, `\nfirst\.+\n\[9 bytes left out\]\n\.+last\n$`, log)
}
