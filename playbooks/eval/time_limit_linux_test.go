package eval

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.starlark.net/starlark"
	"golang.org/x/sys/unix"

	"orch/engine/control/rollout"
)

// stopChild stops the child of a worker, as a busy machine does, and returns a question that it has answered before.
func stopChild(t *testing.T, w *Worker) rollout.Question {
	q := strategyOfText(1, "def f(r):\n    r.succeed()\n").q
	_, err := w.Next(q)
	require.NoError(t, err)
	w.child.Signal(syscall.SIGSTOP)
	for err = unix.EINTR; err == unix.EINTR; {
		err = unix.Waitid(unix.P_PID, w.pid(), new(unix.Siginfo), unix.WSTOPPED|unix.WNOWAIT, nil)
	}
	require.NoError(t, err)
	return q
}

func TestAStrategyMayWaitForAProcessor(t *testing.T) {
	w := newWorker(t, &Worker{Idle: time.Hour})
	q := stopChild(t, w)
	w.MaxTime = 100 * time.Millisecond
	stopped := w.child
	time.AfterFunc(3*w.MaxTime, func() { stopped.Signal(syscall.SIGCONT) })

	op, err := w.Next(q)
	require.NoError(t, err)
	require.Equal(t, "succeed", op.Kind)
}

func TestAStalledChildIsNotTheFaultOfItsStrategy(t *testing.T) {
	w := newWorker(t, &Worker{Idle: time.Hour})
	q := stopChild(t, w)
	w.MaxTime, w.patience = 100*time.Millisecond, time.Millisecond

	_, err := w.Next(q)
	require.ErrorIs(t, err, rollout.ErrUnasked)
	require.ErrorIs(t, err, errStalled)

	w.MaxTime, w.patience = 0, 0
	_, err = w.Next(q)
	require.NoError(t, err)
}

func TestOnlyAWaitForFilesHasALimit(t *testing.T) {
	wait := func(t *testing.T, path string) error {
		o := Options{Path: path, MaxTime: time.Minute}
		ended := make(chan struct{})
		defer func() { <-ended }()
		_, err := bounded(t.Context(), &starlark.Thread{}, o, "web.star", func(func()) (bool, error) {
			defer close(ended)
			<-time.After(o.MaxTime + 2*maxStall)
			return true, nil
		})
		return err
	}
	synctest.Test(t, func(t *testing.T) {
		require.NoError(t, wait(t, ""))
		require.EqualError(t, wait(t, "web.star"),
			"web.star: the playbook was held up for 1m30s: the machine is overloaded, or a disk doesn't respond")
	})
}
