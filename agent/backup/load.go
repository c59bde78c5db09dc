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

// listenTimeout is how long after a failed load its server may still begin to listen.
const listenTimeout = 10 * time.Second

func (l *loader) run(ctx context.Context) error {
	if l.order.Loader == nil || len(l.order.Load) == 0 {
		return errors.New("the engine sent no task to load the dump in; `orch upgrade` upgrades it")
	}
	err := l.attempt(ctx, false)
	if err != errTooEarly {
		return err
	}
	// The command may have loaded a part of the dump into the temporary server of a database that was being created.
	// So the load starts over on an empty folder, and waits for the real server's port.
	if err := l.space.RemoveTask(ctx); err != nil {
		return err
	}
	if err := copier.Clear(ctx, l.data.Folder); err != nil {
		return err
	}
	return l.attempt(ctx, true)
}

// attempt starts the service on the empty folder, loads the dump, and stops it. With awaitPort, it waits for a port
// even if the service declares none.
func (l *loader) attempt(ctx context.Context, awaitPort bool) error {
	b, service := l.order.Run.Backup, l.order.Loader.Service
	if err := setRoot(l.data.Folder, b.Root); err != nil {
		return err
	}
	l.progress("starting "+service, 0, b.Size)
	t, err := l.space.Start(ctx, l.order.Loader, l.data, func(text string) { l.progress(text, 0, 0) })
	if err == nil {
		err = t.Ready(ctx, awaitPort)
	}
	if err != nil {
		return fmt.Errorf("cannot start service %s on an empty volume, to load the dump: %w", service, err)
	}
	// If the server only opens a port after the load has failed, the load has met a temporary server; see run.
	listened := awaitPort || t.IsListening()
	readErr, err := l.pipe(ctx, t)
	switch {
	case readErr != nil:
		return fmt.Errorf("cannot read backup %s: %w", b.ShortID(), readErr)
	case err != nil && !listened && startsListening(ctx, t):
		return errTooEarly
	case err != nil:
		return fmt.Errorf("cannot load backup %s into service %s with its restore command: %w",
			b.ShortID(), service, err)
	}
	// This must precede the stop, because the image's volumes are read through the task's running process.
	seen := t.Started()
	err = checkImageVolumes(l.order.Run, l.order.Loader.Spec, l.data.Volume, seen.Unmounted, seen.Processes.PID)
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
	ctx, cancel := context.WithTimeout(ctx, listenTimeout)
	defer cancel()
	for !t.IsListening() {
		if !wake.Sleep(ctx, listenTimeout/100) {
			return false
		}
	}
	return true
}

// pipe passes the dump to the command that loads it. readErr is why the dump couldn't be read, whatever the command has
// made of that; loadErr is why the command hasn't loaded it.
func (l *loader) pipe(ctx context.Context, t *scratch.Task) (readErr, loadErr error) {
	b := l.order.Run.Backup
	r, w := io.Pipe()
	loading, cancel := context.WithCancel(ctx)
	defer cancel()
	read := make(chan error, 1)
	go func() {
		err := l.writeDump(loading, w)
		if errors.Is(err, io.ErrClosedPipe) || loading.Err() != nil {
			err = errCommandEnded
		} else if err != nil {
			cancel() // This precedes the end of the input, which the command would take for the end of the dump.
		}
		read <- err
		w.Close()
	}()
	loadErr = t.Exec(loading, l.order.Load, r)
	if loadErr != nil {
		cancel()
	}
	readErr = <-read
	switch {
	case ctx.Err() != nil:
		return ctx.Err(), nil
	case readErr != errCommandEnded:
		return readErr, loadErr
	case loadErr != nil:
		return nil, loadErr
	}
	// The command has succeeded without reading the whole dump, so the loaded data may be incomplete.
	return nil, scratch.Failure(fmt.Sprintf("it exited with 0 before it had read all %d bytes of the dump", b.Size))
}

// errCommandEnded means that a dump wasn't read to its end through no fault of the backup.
var errCommandEnded = errors.New("the command has stopped reading")

// writeDump writes the dump to w, and checks that it has the size that was recorded.
func (l *loader) writeDump(ctx context.Context, w io.Writer) error {
	b := l.order.Run.Backup
	var written uint64
	err := l.repo.Dump(ctx, b.Id, restic.DumpName, writerFunc(func(p []byte) (int, error) {
		n, err := w.Write(p)
		written += uint64(n)
		l.progress("loading the dump", min(written, b.Size), b.Size)
		return n, err
	}))
	if err == nil && written != b.Size {
		return fmt.Errorf("%w: its dump has %d bytes instead of %d", restic.ErrDamaged, written, b.Size)
	}
	return err
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
