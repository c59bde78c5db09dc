package dns01

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"orch/engine/api"
)

const (
	// commandTimeout limits how long a command may take.
	commandTimeout = time.Minute
	// maxOutput is how much of a command's last output an error has, in bytes.
	maxOutput = 400
)

// run runs a command like lego's provider "exec": COMMAND present|cleanup NAME VALUE. Its error has what the command
// wrote to stderr.
func run(ctx context.Context, command, action string, r *api.DnsRecord) error {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, command, action, r.Name, r.Value)
	out := &tail{}
	cmd.Stderr = out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) } // with its children
	cmd.WaitDelay = time.Second
	err := cmd.Run()
	switch {
	// ErrWaitDelay means that the command has succeeded, but has left a child behind that keeps stderr open.
	case err == nil || errors.Is(err, exec.ErrWaitDelay):
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = errors.New("it took too long")
	}
	text := fmt.Sprintf("`%s %s`: %v", command, action, err)
	if said := strings.Join(strings.Fields(string(out.last)), " "); said != "" {
		text += ": " + said
	}
	return errors.New(text)
}

// tail keeps the end of what is written to it.
type tail struct{ last []byte }

func (t *tail) Write(b []byte) (int, error) {
	t.last = append(t.last, b...)
	if cut := len(t.last) - maxOutput; cut > 0 {
		t.last = bytes.Clone(bytes.ToValidUTF8(t.last[cut:], nil))
	}
	return len(b), nil
}
