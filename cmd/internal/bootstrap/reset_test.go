package bootstrap

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/sshexec"
)

// recordingHost records the commands that it gets, and runs none of them.
type recordingHost struct {
	sshexec.Transport
	commands strings.Builder
}

func (h *recordingHost) Run(_ context.Context, command string, _ io.Reader, stdout, _ io.Writer) (int, error) {
	h.commands.WriteString(command)
	_, err := io.WriteString(stdout, sshexec.Mark+"\n")
	return 0, err
}

func TestResetKeepsASharedFolder(t *testing.T) {
	for dir, isDeleted := range map[string]bool{
		"/var/lib": false, "/home/ann": false, "/var/lib/orch": true, "/home/ann/orch": true, "/srv/cluster": true,
	} {
		host := &recordingHost{}
		o := &Options{DataDir: dir, Report: func(Event) {}}
		facts := &Facts{Data: true, Lock: "an earlier run"}
		s := &HostState{Host: &Host{}, Facts: facts, shell: &sshexec.Shell{Transport: host}}
		h := &hostRun{run: &run{Options: o}, HostState: s}
		ops := resetPlan(s, o)
		require.NoError(t, h.dismantle(t.Context(), ops, ownership{}))
		sent := strings.ReplaceAll(host.commands.String(), o.lock(), "")
		require.Equal(t, isDeleted, strings.Contains(sent, dir), dir)
		require.Equal(t, isDeleted, strings.Contains(ops[0].Text, dir), ops[0].Text)
	}
}
