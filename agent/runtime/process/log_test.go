package process

import (
	"io"
	"os"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"orch/agent/logs/logfile"
)

func TestCompleteLinesDoNotWaitForAnUnfinishedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := logPath(t.TempDir())
		log, err := logfile.Open(path)
		require.NoError(t, err)
		output, program := io.Pipe()
		defer program.Close()
		go func() {
			defer log.Close()
			copyLog(log, "stdout", output)
		}()

		_, err = io.WriteString(program, "started\nloading...")
		require.NoError(t, err)
		synctest.Wait()

		logged, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Contains(t, string(logged), " stdout F started\n")
	})
}
