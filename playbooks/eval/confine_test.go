package eval

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// watched has children that watch themselves, as on macOS, by their argument. They don't return.
var watched = map[string]func(){
	"watched-memory": func() {
		go watchMemory(64 << 20)
		defer runtime.KeepAlive(strings.Repeat("x", 128<<20))
		select {}
	},
	"watched-parent": func() {
		parent := os.Getppid()
		fmt.Println("started")
		watchParent(parent)
	},
}

func TestAChildWatchesItsMemory(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), os.Args[0], "watched-memory").CombinedOutput()
	require.Error(t, err)
	err = childError(context.Background(), err, string(out), 64<<20, 0, "x.star")
	require.ErrorContains(t, err, "used more than 64 MiB")
}

func TestAChildWatchesItsParent(t *testing.T) {
	parent := exec.CommandContext(t.Context(), "sh", "-c", `"$0" watched-parent & wait`, os.Args[0])
	pipe, err := parent.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, parent.Start())
	out := bufio.NewReader(pipe)
	line, err := out.ReadString('\n')
	require.NoError(t, err)
	require.Equal(t, "started\n", line)
	require.NoError(t, parent.Process.Kill())
	rest, err := io.ReadAll(out) // until the child has exited
	require.NoError(t, err)
	require.Empty(t, rest)
	require.Error(t, parent.Wait())
}
