package freeze

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"orch/internal/child"
	"orch/internal/wake"
)

// Watchdog describes the child processes that hold pauses, one each. They outlive the agent.
type Watchdog struct {
	Dir  string   // has a record of each pause that isn't over; it is created if necessary
	Args []string // follow the first argument of the process; at least one
}

// Main runs a watchdog with the runtimes that open returns. It reads an order from its standard input, and writes
// events to its standard output, both in JSON. The end of its input, by the agent's request or death, ends the pause.
func Main(open func() ([]Runtime, error)) error {
	// If the agent is gone, writing an event raises SIGPIPE. This process must survive to thaw the tasks.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE, syscall.SIGHUP)
	ctx, end := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer end()
	var o order
	runtimes, err := open()
	if err == nil {
		err = json.NewDecoder(os.Stdin).Decode(&o)
	}
	if err == nil {
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			end()
		}()
		err = connect(ctx, runtimes, o.Tasks)
	}
	if err != nil {
		forget(o.Record)
		return err
	}
	out := json.NewEncoder(os.Stdout)
	hold(ctx, runtimes, o, func(e event) { _ = out.Encode(e) }) // the pipe has room for all events
	return nil
}

// connectTimeout is how long a runtime may take to answer before a pause.
const connectTimeout = 30 * time.Second

// connect makes sure that the runtimes answer, so that the pause doesn't include the first contact with them.
func connect(ctx context.Context, runtimes []Runtime, tasks []Task) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	connected := map[Runtime]bool{}
	for _, t := range tasks {
		if r := runtimeOf(runtimes, t); r != nil && !connected[r] {
			connected[r] = true
			if _, err := r.Inspect(ctx, t.ID); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// hold is the function hold in a child process. If it fails, tasks may still be frozen.
func (w *Watchdog) hold(ctx context.Context, o order, report func(event)) error {
	p := child.Command(context.WithoutCancel(ctx), child.Watchdog, w.Args...)
	p.Cmd.Dir = "" // It keeps the agent's working directory, because the paths that it gets may be relative.
	// It survives the agent, and no signal for the agent's terminal or group reaches it.
	p.Cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	in, out, err := p.StartWithPipes()
	if err != nil {
		return fmt.Errorf("cannot start the watchdog of the pause: %w", err)
	}
	_ = json.NewEncoder(in).Encode(o) // if the process has died, its exit status says why
	defer context.AfterFunc(ctx, func() { in.Close() })()
	running, ended := context.WithCancel(context.Background())
	defer ended()
	go func() { // a watchdog that was stopped, as by "pkill -STOP orch", would keep the tasks frozen
		for wake.Sleep(running, lastRetry) {
			p.Signal(syscall.SIGCONT)
		}
	}()
	var e event
	for events := json.NewDecoder(out); e.Kind != thawed && events.Decode(&e) == nil; {
		report(e)
	}
	err = p.Wait()
	if e.Kind == thawed { // Its work is done, however it has exited.
		return nil
	}
	return fmt.Errorf("the watchdog of the pause failed: %v", err)
}

// record writes a file with the tasks of an order, and returns its path. It isn't synced, as a reboot thaws all.
func (w *Watchdog) record(o order) (string, error) {
	if err := os.MkdirAll(w.Dir, 0o700); err != nil {
		return "", err
	}
	f, err := os.CreateTemp(w.Dir, "")
	if err != nil {
		return "", err
	}
	if err := errors.Join(json.NewEncoder(f).Encode(o.Tasks), f.Close()); err != nil {
		forget(f.Name())
		return "", err
	}
	return f.Name(), nil
}

// records returns the orders that have a record.
func (w *Watchdog) records(log *slog.Logger) (all []order) {
	entries, err := os.ReadDir(w.Dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warn("cannot tell whether tasks were left frozen", "error", err)
	}
	for _, e := range entries {
		o := order{Record: filepath.Join(w.Dir, e.Name())}
		text, err := os.ReadFile(o.Record)
		switch {
		case errors.Is(err, os.ErrNotExist):
			continue // Its watchdog has just finished.
		case err != nil:
			log.Warn("cannot tell whether tasks were left frozen", "error", err)
		case json.Unmarshal(text, &o.Tasks) != nil: // it was cut short, so nothing was frozen
			forget(o.Record)
		default:
			all = append(all, o)
		}
	}
	return all
}

// forget removes a record, if there is one. One that stays only makes the next agent thaw its tasks again.
func forget(record string) { _ = os.Remove(record) }
