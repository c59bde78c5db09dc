// Package detached starts this program again as a daemon that outlives its
// starter, for work that must continue while an agent restarts. Such a process
// is a child of init in its own session. Its first argument is its name.
package detached

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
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

// Is reports whether args (os.Args) are those of the process with this name.
func Is(args []string, name string) bool { return len(args) > 2 && args[1] == name }

// Start starts the process called name with args (at least one) and env in
// addition to this process's environment. It returns once the process has called
// up, see Main.
func Start(ctx context.Context, name string, args []string, env ...string) error {
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	defer r.Close()
	cmd := exec.Command("/proc/self/exe", append([]string{name}, args...)...)
	cmd.Args[0] = os.Args[0]
	cmd.Env = append(os.Environ(), env...)
	cmd.ExtraFiles = []*os.File{w}
	cmd.Dir = "/"
	err = cmd.Start()
	w.Close()
	if err != nil {
		return fmt.Errorf("cannot start %s: %w", name, err)
	}
	defer context.AfterFunc(ctx, func() { _ = r.SetReadDeadline(time.Unix(1, 0)) })()
	report, err := io.ReadAll(r)
	_ = cmd.Wait() // of the process that only starts the one that stays
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return err
	case string(report) == up:
		return nil
	case len(report) == 0:
		return fmt.Errorf("%s died; does the program's main call its Main first?", name)
	}
	return errors.New(string(report))
}

// Main runs the process and exits; it does not return. run gets the arguments of
// Start and must call up once it is ready. Start returns an error that run
// returns before that.
func Main(run func(args []string, up func()) error) {
	report := os.NewFile(reportFD, "report")
	if os.Args[len(os.Args)-1] != stay {
		if err := startDetached(report); err != nil {
			fmt.Fprint(report, err)
			os.Exit(1)
		}
		os.Exit(0) // so that init adopts the process that stays
	}
	syscall.CloseOnExec(reportFD)
	// Caught and dropped: children would inherit signal.Ignore, and shells can't trap what they inherit as ignored.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGINT, syscall.SIGPIPE)
	err := run(os.Args[2:len(os.Args)-1], func() {
		fmt.Fprint(report, up)
		report.Close()
	})
	if err != nil {
		fmt.Fprint(report, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// startDetached starts this program with the argument stay in a new session.
func startDetached(report *os.File) error {
	cmd := exec.Command("/proc/self/exe", append(os.Args[1:], stay)...)
	cmd.Args[0] = os.Args[0]
	cmd.Dir = "/"
	cmd.ExtraFiles = []*os.File{report}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd.Start()
}
