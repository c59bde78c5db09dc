package taskfiles

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestWrittenFilesOutlastTasksAndReboots(t *testing.T) {
	disk := t.TempDir()
	memory := &Dir{t.TempDir()}
	slot := func() Slot { return memory.Slot("s/web.1", disk) }
	declared := func(content string) []*api.TaskFile {
		return []*api.TaskFile{{Name: "c", Path: "/c", Mode: 0o644, Content: []byte(content), Writable: true}}
	}
	start := func(task, content string) (file string) {
		paths, err := memory.Write(task, os.Geteuid(), os.Getegid(), declared(content))
		require.NoError(t, err)
		require.NoError(t, slot().Share(task, declared(content)))
		return paths[0]
	}
	save := func(task string) []string {
		written, err := slot().Save(task, declared("light"))
		require.NoError(t, err)
		return written
	}
	read := func(file string) string {
		content, err := os.ReadFile(file)
		require.NoError(t, err)
		return string(content)
	}

	old := start("s/web.1#1", "light")
	require.Empty(t, save("s/web.1#1"))
	require.NoDirExists(t, slot().saved, "what a task only reads stays in memory")

	next := start("s/web.1#2", "light")
	require.NoError(t, os.WriteFile(old, []byte("dark"), 0))
	require.Equal(t, "dark", read(next), "the old task may write after its successor has started")
	require.Equal(t, []string{"/c"}, save("s/web.1#2"))
	require.Equal(t, "edited", read(start("s/web.1#3", "edited")))

	memory = &Dir{t.TempDir()}
	require.Equal(t, "dark", read(start("s/web.1#4", "light")))

	require.NoError(t, slot().Remove())
	last := start("s/web.1#5", "light")
	require.Equal(t, "light", read(last))

	require.NoError(t, os.WriteFile(last, []byte("dark"), 0))
	require.NoError(t, os.WriteFile(slot().saved, nil, 0o600)) // so that its folder can't be created
	written, err := slot().Save("s/web.1#5", declared("light"))
	require.Error(t, err)
	require.Equal(t, []string{"/c"}, written, "the next task must still come to this node")
}
