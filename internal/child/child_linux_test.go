package child

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMain(m *testing.M) {
	Dispatch(Table{
		"fail": func(args []string) error { return errors.New(args[0] + strings.Repeat("\nmore", headSize)) },
		"kill": func([]string) error { return syscall.Kill(os.Getpid(), syscall.SIGKILL) },
		"detach": func(args []string) error {
			return Detach(args, func(own []string, _ func() bool) error {
				return fmt.Errorf("%s in %s", own, os.Args[1:])
			})
		},
		"replace": func(args []string) error {
			err := errors.Join(os.Remove(args[0]), os.WriteFile(args[0], []byte("another version"), 0o700))
			return errors.Join(err, StartDetached(context.Background(), "detach", []string{"a"}))
		},
	})
	os.Exit(m.Run())
}

func TestWaitSaysWhyAChildEnded(t *testing.T) {
	for kind, want := range map[Kind]string{"fail": "exit status 1: reason, 0", "kill": "signal: killed, 9"} {
		p := Command(t.Context(), kind, "reason")
		require.NoError(t, p.Start())
		err := p.Wait()
		require.Equal(t, want, fmt.Sprintf("%v, %d", err, KilledBy(err)))
		require.LessOrEqual(t, len(p.Stderr()), headSize)
	}
}

func TestAReplacedProgramStartsItsOwnVersion(t *testing.T) {
	program, err := os.ReadFile(Executable())
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "orch")
	require.NoError(t, os.WriteFile(path, program, 0o700))
	p := Command(t.Context(), "replace", path)
	p.Cmd.Path = path
	require.NoError(t, p.Start())
	require.EqualError(t, p.Wait(), "exit status 1: [a] in [detach a stay]")
}
