package cluster

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/image/layerfile"
	"orch/engine/membership/datadir"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// Loop does the work of the runs of api.ClusterSubject, and stores it in their rows. A new leader starts it again.
type Loop struct {
	Store   loop.Store
	Key     seal.Key
	Version string           // of orch
	Layers  *layerfile.Store // this engine's
	// Link hard-links the layers of images into a store, and returns those that no engine has; see image.Service.Link.
	Link     func(ctx context.Context, images []*api.Image, to *layerfile.Store) (lost []string, err error)
	CacheDir string
	// Restored returns the record of this host's restore of the cluster, or nil if there was none.
	Restored func() (*datadir.Restored, error)
	Logger   *slog.Logger

	retries sync.Map // why restic repeats a request, by the id of the run
}

// Progress returns why restic repeats a request of a run, or nil. It may be called concurrently with Run.
func (l *Loop) Progress(run *api.BackupRun) *api.BackupWork {
	stored, _ := l.retries.Load(run.Id)
	why, _ := stored.(string)
	if why == "" {
		return nil
	}
	return &api.BackupWork{Subject: run.Subject, Run: run.Id, Step: run.Step, Doing: "retrying: " + why, Retrying: true}
}

// job is the work on a run.
type job struct {
	run  string // id
	stop context.CancelFunc
}

// Run runs the loop on the leader until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	restored, err := l.Restored()
	if err != nil { // it only delays backups, and must not prevent them
		l.Logger.Warn("cannot tell whether this cluster is still being restored", "error", err)
	}
	rows := []proto.Message{&api.BackupRun{}}
	if time.Now().Before(heldUntil(l.Store.View(), restored)) {
		rows = append(rows, &api.Node{}) // the hold ends once the last host has joined
	}
	r.Watch(rows...)
	w := &workers{loop: l, driver: r, restored: restored, jobs: map[string]job{}}
	for w.err == nil {
		v := l.Store.View()
		w.stopEnded(v)
		retryAt := w.startOpen(ctx, v)
		if _, ok := r.Wait(ctx, loop.Wait{Until: retryAt}); !ok {
			break
		}
	}
	return w.err
}

// workers has the jobs of one call of Run. Only the goroutine of that call changes it.
type workers struct {
	loop     *Loop
	driver   *loop.Run
	restored *datadir.Restored // may be nil
	jobs     map[string]job    // by target: one at a time, as a prune needs the repository for itself
	err      error             // why results couldn't be stored
}

// stopEnded cancels the work on runs that have ended, as by a timeout or an operator's command.
func (w *workers) stopEnded(v state.View) {
	for _, j := range w.jobs {
		if !v.BackupRun(api.ClusterSubject, j.run).Open() {
			j.stop() // the job stays in the map until its goroutine has returned
		}
	}
}

// startOpen starts the work on the runs that need it. If a backup is held, it returns until when.
func (w *workers) startOpen(ctx context.Context, v state.View) (retryAt time.Time) {
	for _, run := range v.BackupRunsOf(api.ClusterSubject) {
		// A run that has Worked has its result, and only waits for package backup to end it.
		if _, busy := w.jobs[run.Target]; busy || !run.Open() || run.Worked() {
			continue
		}
		if until := heldUntil(v, w.restored); run.Kind == api.RunBackup && time.Now().Before(until) {
			retryAt = until
			continue
		}
		w.start(ctx, run)
	}
	return retryAt
}

// start does the work of a run in the background, and stores its result unless it was cancelled.
func (w *workers) start(ctx context.Context, run *api.BackupRun) {
	working, stop := context.WithCancel(ctx)
	w.jobs[run.Target] = job{run.Id, stop}
	w.driver.Go(func() {
		defer stop()
		work := w.loop.work(working, run)
		var err error
		if working.Err() == nil {
			err = w.loop.store(ctx, work)
		}
		w.driver.Post(func() { // this runs on the loop's goroutine
			delete(w.jobs, run.Target)
			w.err = errors.Join(w.err, err)
		})
	})
}

// holdFor is how long after a restore the state isn't backed up while hosts are still to join.
const holdFor = time.Hour

// heldUntil returns until when backups of the state wait after a restore, or the zero time. A restore onto new hosts
// removes the old nodes, whose labels only return to the state as those hosts join. A backup from before then would
// lack the labels, and must not become the newest.
func heldUntil(v state.View, r *datadir.Restored) time.Time {
	if r == nil {
		return time.Time{}
	}
	for _, name := range r.Hosts {
		if v.NodeNamed(name) == nil {
			return r.At.Add(holdFor)
		}
	}
	return time.Time{}
}

// store stores work in its run, unless that has ended.
func (l *Loop) store(ctx context.Context, work *api.BackupWork) error {
	for {
		run := proto.CloneOf(l.Store.View().BackupRun(work.Subject, work.Run))
		if !run.Open() {
			return nil
		}
		run.Work = work
		_, err := l.Store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_ChangeBackups{
			ChangeBackups: &api.ChangeBackups{PutRuns: []*api.BackupRun{run}},
		}})
		// Another attempt only helps if the row has changed in the meantime.
		if err == nil || l.Store.View().BackupRun(work.Subject, work.Run).GetEpoch() == run.Epoch {
			return err
		}
	}
}

// Clean removes what a crash has left in the work folder of an engine with this folder of layers. Its hard links would
// keep the space of deleted layers.
func Clean(layers string) error { return os.RemoveAll(WorkDir(layers)) }
