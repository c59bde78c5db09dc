package eval

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"orch/internal/child"
	"orch/internal/sizelimit"
)

// boundedMemory is the memory limit of such a child, in bytes. An evaluation in it
// ends at DefaultMaxMemory, with its position; this limit is for a single operation
// that takes more than that at once.
const boundedMemory = 2 * DefaultMaxMemory

// childStderr is the file descriptor of a child's own messages. Descriptor 2 has
// the fatal errors of the Go runtime.
const childStderr = 3

// childPipes is the file descriptor from which a child gets what its parent has read from pipes.
const childPipes = 4

// Bounded runs this program again with args, as a child whose memory is bounded
// and that is killed once ctx ends: for work on untrusted sources. The program's
// main must dispatch child.Bounded. It returns the child's exit code, or an error if
// the child was killed: an *Error for file if the playbook used up its memory.
func Bounded(ctx context.Context, file string, args []string, stdout io.Writer) (code int, err error) {
	p := child.Command(ctx, child.Bounded, append([]string{fmt.Sprint(boundedMemory)}, args...)...)
	p.Cmd.Dir = ""
	p.Cmd.Env = append([]string{"GOTRACEBACK=none"}, os.Environ()...)
	p.Cmd.Stdin = os.Stdin
	p.Cmd.Stdout = stdout
	receiving, sending, err := os.Pipe()
	if err != nil {
		return 0, err
	}
	defer sending.Close()
	p.Cmd.ExtraFiles = []*os.File{os.Stderr, receiving}
	err = p.Start()
	receiving.Close()
	if err != nil {
		return 0, err
	}
	_ = sizelimit.SendPipes(sending) // it only fails if the child has ended, and Wait says why
	err = p.Wait()
	switch code := p.Cmd.ProcessState.ExitCode(); {
	case ctx.Err() != nil:
		return 0, ctx.Err()
	case err == nil, code > 0 && p.Stderr() == "": // the command has chosen the code, as the runtime reported no crash
		return code, nil
	case child.KilledBy(err) == syscall.SIGPIPE: // its output was closed, as by head
		return 128 + int(syscall.SIGPIPE), nil
	default:
		return 0, childError(ctx, err, p.Stderr(), DefaultMaxMemory, 0, file)
	}
}

// BoundedMain returns the main function of child.Bounded. It limits the memory of the process, and calls command with
// the arguments of Bounded in os.Args.
func BoundedMain(command func()) child.Main {
	return func(args []string) error {
		os.Stderr = os.NewFile(childStderr, "/dev/stderr")
		if _, err := boundMemory(args[0]); err != nil {
			return err
		}
		pipes := os.NewFile(childPipes, "pipes")
		if err := errors.Join(sizelimit.ReceivePipes(pipes), pipes.Close()); err != nil {
			return err
		}
		os.Args = append(os.Args[:1:1], args[1:]...)
		command()
		return nil
	}
}
