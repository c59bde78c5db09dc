package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"orch/agent/backup/scratch"
	"orch/agent/volume/copier"
	"orch/engine/api"
	"orch/internal/restic"
	"orch/internal/wake"
)

// loader loads the dump of an order into a folder.
type loader struct {
	order    *api.BackupOrder
	repo     restic.Repository
	space    *scratch.Space
	data     scratch.Data
	progress progressFunc
}

// errTooEarly means that a load has failed because its server was still starting.
var errTooEarly = errors.New("the server wasn't ready")

// lateServer is how long after a failed load its server may still begin to listen.
const lateServer = 10 * time.Second

func (l *loader) run(ctx context.Context) error {
	if l.order.Loader == nil || len(l.order.Load) == 0 {
		return errors.New("the engine sent no task to load the dump in; `orch upgrade` upgrades it")
	}
	err := l.attempt(ctx, false)
	if err != errTooEarly {
		return err
	}
	if err := l.space.RemoveTask(ctx); err != nil {
		return err
	}
	if err := copier.Clear(ctx, l.data.Folder); err != nil {
		return err
	}
	return l.attempt(ctx, true)
}

// attempt starts the service on the empty folder, loads the dump, and stops it. With listening, it waits for a port
// even if the service declares none.
func (l *loader) attempt(ctx context.Context, listening bool) error {
	b, service := l.order.Run.Backup, l.order.Loader.Service
	if err := setRoot(l.data.Folder, b.Root); err != nil {
		return err
	}
	l.progress("starting "+service, 0, b.Size)
	t, err := l.space.Start(ctx, l.order.Loader, l.data, func(text string) { l.progress(text, 0, 0) })
	if err == nil {
		err = t.Ready(ctx, listening)
	}
	if err != nil {
		return fmt.Errorf("cannot start service %s on an empty volume, to load the dump: %w", service, err)
	}
	listened := listening || t.IsListening()
	unread, err := l.pipe(ctx, t)
	switch {
	case unread != nil:
		return fmt.Errorf("cannot read backup %s: %w", b.ShortID(), unread)
	case err != nil && !listened && startsListening(ctx, t):
		return errTooEarly
	case err != nil:
		return fmt.Errorf("cannot load backup %s into service %s with its restore command: %w",
			b.ShortID(), service, err)
	}
	seen := t.Started()
	err = hiddenData(l.order.Run, l.order.Loader.Spec, l.data.Volume, seen.Unmounted, seen.Processes.PID)
	if err != nil {
		return err
	}
	l.progress("stopping "+service, b.Size, b.Size)
	if err := t.Stop(ctx); err != nil {
		return fmt.Errorf("service %s has loaded the dump, but may not have saved it: %w", service, err)
	}
	return l.checkLoaded(seen.Unmounted)
}

func startsListening(ctx context.Context, t *scratch.Task) bool {
	ctx, cancel := context.WithTimeout(ctx, lateServer)
	defer cancel()
	for !t.IsListening() {
		if !wake.Sleep(ctx, lateServer/100) {
			return false
		}
	}
	return true
}

// pipe passes the dump to the command that loads it. unread is why the dump couldn't be read, whatever the command has
// made of that; failed is why the command hasn't loaded it.
func (l *loader) pipe(ctx context.Context, t *scratch.Task) (unread, failed error) {
	b := l.order.Run.Backup
	r, w := io.Pipe()
	loading, cancel := context.WithCancel(ctx)
	defer cancel()
	var passed uint64
	read := make(chan error, 1)
	go func() {
		err := l.repo.Dump(loading, b.Id, restic.DumpName, writerFunc(func(p []byte) (int, error) {
			n, err := w.Write(p)
			passed += uint64(n)
			l.progress("loading the dump", min(passed, b.Size), b.Size)
			return n, err
		}))
		if err == nil && passed != b.Size {
			err = fmt.Errorf("%w: its dump has %d bytes instead of %d", restic.ErrDamaged, passed, b.Size)
		}
		if errors.Is(err, io.ErrClosedPipe) || loading.Err() != nil {
			err = io.ErrClosedPipe
		} else if err != nil {
			cancel()
		}
		read <- err
		w.Close()
	}()
	if failed = t.Exec(loading, l.order.Load, r); failed != nil {
		cancel()
	}
	switch unread = <-read; {
	case ctx.Err() != nil:
		return ctx.Err(), nil
	case unread != io.ErrClosedPipe:
		return unread, failed
	case failed == nil:
		failed = scratch.Failure(fmt.Sprintf("it exited with 0 before it had read all %d bytes of the dump", b.Size))
	}
	return nil, failed
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
