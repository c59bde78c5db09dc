package child

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const (
	// stay is the last argument of the process that stays; the process without
	// it only starts that one.
	stay     = "stay"
	reportFD = 3 // takes the result of the start: up or an error's text
	up       = "up"
)

// StartDetached starts a child in its own session and leaves it to init, for work that must continue while an agent
// restarts. env is added to this process's environment. The child's Main must call Detach, and StartDetached returns
// once the child is ready or has failed.
func StartDetached(ctx context.Context, kind Kind, args []string, env ...string) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	cmd := command(context.WithoutCancel(ctx), kind, args)
	cmd.Env = append(os.Environ(), env...)
	cmd.ExtraFiles = []*os.File{w}
	err = cmd.Start()
	w.Close()
	if err != nil {
		return fmt.Errorf("cannot start %s: %w", kind, err)
	}
	defer context.AfterFunc(ctx, func() { _ = r.SetReadDeadline(time.Unix(1, 0)) })()
	report, err := io.ReadAll(r)
	r.Close()      // from now on, the child learns that nobody waits
	_ = cmd.Wait() // of the process that only starts the one that stays
	switch {
	case string(report) == up:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return err
	case len(report) == 0:
		return fmt.Errorf("%s died; does the program's main dispatch it?", kind)
	}
	return errors.New(string(report))
}

// Detach is the child's side of StartDetached, and takes the arguments of its Main. run must call up once it is ready.
// If it fails before that, StartDetached returns its error. up reports whether StartDetached was still waiting.
func Detach(args []string, run func(args []string, up func() bool) error) (err error) {
	report := os.NewFile(reportFD, "report")
	defer func() {
		if err != nil {
			fmt.Fprint(report, err)
		}
	}()
	last := len(args) - 1
	if args[last] != stay {
		cmd := command(context.Background(), Kind(os.Args[1]), append(args, stay))
		cmd.ExtraFiles, cmd.SysProcAttr = []*os.File{report}, &syscall.SysProcAttr{Setsid: true}
		return cmd.Start() // this process exits, so that init adopts the one that stays
	}
	syscall.CloseOnExec(reportFD)
	// Caught and dropped: children would inherit signal.Ignore, and shells can't trap what they inherit as ignored.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGINT, syscall.SIGPIPE)
	return run(args[:last], func() bool {
		defer report.Close()
		_, err := fmt.Fprint(report, up)
		return err == nil
	})
}
