package web

import (
	"context"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/wake"
)

// buggyCluster panics in every call.
type buggyCluster struct{ clients.Cluster }

func TestAPanicOfTheWatcherBecomesAProblem(t *testing.T) {
	w := newWatcher(buggyCluster{}, func() {})
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	defer w.addViewer()()
	work.Go(func() { w.run(ctx) })
	first := w.next(ctx, nil)
	require.Contains(t, first.problem, errPanic.Error())
	w.news.Set()
	require.NotNil(t, w.next(ctx, first), "it keeps watching")
}

func TestAPanicOfTheExaminerBecomesItsError(t *testing.T) {
	e := examiner{client: buggyCluster{}}
	var news wake.Signal
	go e.run(t.Context(), &news)
	require.True(t, e.request(0))
	<-news.C()
	require.ErrorIs(t, e.latest().err, errPanic)
	require.True(t, e.request(0), "the next examination can start")
}

func TestAPanicOfAStreamOnlyEndsTheStream(t *testing.T) {
	var f followed[api.Event]
	ctx, cancel := context.WithCancel(t.Context())
	f.get(ctx, "a", func(context.Context) (*connect.ServerStreamForClient[api.Event], error) {
		cancel()
		panic("oops")
	})
	require.Eventually(t, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.newest) == 0
	}, time.Minute, time.Millisecond)
}

// buggyTrash panics when its trash is listed.
type buggyTrash struct{ *cluster }

func (c buggyTrash) ListVolumes(
	ctx context.Context, r *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	if r.Msg.Trash {
		panic("oops")
	}
	return c.cluster.ListVolumes(ctx, r)
}

func TestAPanicOfTheTrashBecomesAnError(t *testing.T) {
	cs := &clusterState{info: &api.InfoResponse{Cluster: &api.Cluster{VolumesRecorded: true}}}
	_, err := fetchVolumeList(t.Context(), buggyTrash{newFake(1)}, cs, "", false)
	require.ErrorIs(t, err, errPanic)
}
