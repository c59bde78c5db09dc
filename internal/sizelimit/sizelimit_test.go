package sizelimit_test

import (
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"orch/internal/sizelimit"
)

var kib = sizelimit.Limit{Max: 1024, Hint: "shorten it"}

func TestRead(t *testing.T) {
	for _, size := range []int{0, 1, 1023, 1024} {
		text := strings.Repeat("x", size)
		require.NoError(t, iotest.TestReader(kib.Reader("it", strings.NewReader(text)), []byte(text)))
	}
	long := strings.NewReader(strings.Repeat("x", 5000))
	b, err := kib.Read("the input", long)
	require.EqualError(t, err, "the input is larger than the limit of 1 KiB: shorten it")
	require.Nil(t, b)
	require.Equal(t, 5000-1025, long.Len(), "it stops at the first byte beyond the limit")
	_, err = kib.Read("the input", iotest.DataErrReader(strings.NewReader(strings.Repeat("x", 1025))))
	require.ErrorContains(t, err, "larger than the limit")
}

func TestReadFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "f")
	_, err := kib.ReadFile(path)
	require.ErrorIs(t, err, fs.ErrNotExist)
	_, err = kib.ReadFile("/dev/zero")
	require.EqualError(t, err, "/dev/zero is larger than the limit of 1 KiB: shorten it")

	require.NoError(t, os.WriteFile(path, make([]byte, 3072), 0o600))
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	_, err = kib.Read("f", f)
	require.EqualError(t, err, "f has 3 KiB, more than the limit of 1 KiB: shorten it")
	at, err := f.Seek(2048, io.SeekCurrent)
	require.NoError(t, err)
	require.EqualValues(t, 2048, at, "nothing was read")
	b, err := kib.Read("f", f)
	require.NoError(t, err, "only the rest of a file counts")
	require.Len(t, b, 1024)
}

func TestOutput(t *testing.T) {
	run := func(script string) ([]byte, []byte, error) {
		return kib.Output(exec.CommandContext(t.Context(), "sh", "-c", script))
	}
	out, problems, err := run("echo value; head -c 100000 /dev/zero >&2; echo why >&2; exit 3")
	require.EqualError(t, err, "exit status 3")
	require.Equal(t, "value\n", string(out))
	require.Len(t, problems, 16<<10)
	require.True(t, strings.HasSuffix(string(problems), "why\n"))
	_, _, err = run("trap '' PIPE; while :; do echo endless; done")
	require.EqualError(t, err, "its output is larger than the limit of 1 KiB: shorten it")
}

func TestOutputDoesNotWaitForAProcessThatIsLeftBehind(t *testing.T) {
	t.Parallel()
	input, keepAlive, err := os.Pipe()
	require.NoError(t, err)
	defer input.Close()
	defer keepAlive.Close() // it ends cat, which has inherited the program's output

	cmd := exec.CommandContext(t.Context(), "sh", "-c", "echo value; cat <&3 &")
	cmd.ExtraFiles = []*os.File{input}
	out, _, err := kib.Output(cmd)
	require.NoError(t, err)
	require.Equal(t, "value\n", string(out))
}
