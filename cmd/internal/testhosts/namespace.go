package testhosts

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"syscall"
)

// namespace is a process that holds namespaces open. It ends when its standard
// input does: at the latest with the process that started it.
type namespace struct {
	pid   int
	cmd   *exec.Cmd
	stdin io.Closer
}

// hold creates the namespaces of flags and sets them up with a script. If one is
// a PID namespace, its first process reaps orphans.
func hold(flags uintptr, setup string, env ...string) (*namespace, error) {
	cmd := exec.Command("/bin/sh", "-c", holdScript, "sh", setup)
	cmd.Env = append(env, "PATH="+path)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: flags, Setpgid: true}
	var failed bytes.Buffer
	cmd.Stderr = &failed
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("cannot create namespaces: %w", err)
	}
	n := &namespace{pid: cmd.Process.Pid, cmd: cmd, stdin: in}
	if line, _ := bufio.NewReader(out).ReadString('\n'); line != "ready\n" {
		return nil, errors.Join(n.close(),
			fmt.Errorf("cannot set up namespaces: %s", strings.TrimSpace(failed.String())))
	}
	return n, nil
}

// close ends the process, and returns when all others of its PID namespace have
// ended.
func (n *namespace) close() error {
	_ = n.stdin.Close()
	_ = n.cmd.Process.Kill()
	if err := n.cmd.Wait(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		return err
	}
	return nil
}
