package refreshloop_test

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/loop/looptest"
	"orch/engine/image/refresh"
	"orch/engine/image/refresh/refreshloop"
	"orch/engine/image/tags"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

var oldImage, newImage = "web:1@" + simulate.Digest("old"), "web:1@" + simulate.Digest("new")

// cluster has an outdated stack whose window is from 02:00 to 04:00. The clock of synctest starts at midnight.
type cluster struct {
	*looptest.Store
	loop *refreshloop.Loop

	drafts atomic.Int32
	// beforeDraft may take time, or refuse the draft.
	beforeDraft func() error
	proposed    atomic.Pointer[api.Command] // the last
}

func newCluster(t *testing.T) *cluster {
	w := simtest.New()
	w.Now = time.Now().Add(-time.Hour)
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1, Refresh: &api.RefreshPolicy{Hours: "02:00-04:00"},
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: oldImage},
	}}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Hour))
	row := &api.Tag{Id: tags.RowID(w.State.View(), tags.Use{Tag: "web:1"}), Images: []*api.TagImage{
		{Digest: simulate.Digest("old")}, {Digest: simulate.Digest("new"), SeenAt: timestamppb.Now()},
	}}
	_, err = w.Propose(&api.Command{Kind: &api.Command_ChangeTags{ChangeTags: &api.ChangeTags{Put: []*api.Tag{row}}}})
	require.NoError(t, err)

	c := &cluster{Store: looptest.New(w.State), beforeDraft: func() error { return nil }}
	c.loop = &refreshloop.Loop{
		Store: c, Draft: c.draft, Logger: slog.New(slog.DiscardHandler),
		IsClockTrusted: func(time.Time) bool { return true },
	}
	return c
}

func (c *cluster) Propose(ctx context.Context, command *api.Command) (state.Result, error) {
	c.proposed.Store(command)
	return c.Store.Propose(ctx, command)
}

func (c *cluster) draft(ctx context.Context, stack string, o draft.RefreshOptions) (*draft.Draft, error) {
	c.drafts.Add(1)
	d, err := (&draft.Builder{View: c.View}).Refresh(ctx, stack, o)
	return d, errors.Join(err, c.beforeDraft())
}

// lead runs the loop for some time.
func (c *cluster) lead(t *testing.T, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	c.Lead(ctx, c.loop.Run)
}

func TestReleasesInTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		opensAt := time.Now().Add(2 * time.Hour)
		c.lead(t, 3*time.Hour)

		r := c.View().Release("app", 2)
		require.Equal(t, newImage, r.GetSpec().GetServices()[0].Task.Image)
		require.WithinDuration(t, opensAt, r.CreatedAt.AsTime(), time.Second)
		require.True(t, r.Refresh.Automatic)
		require.Equal(t, refresh.By, r.By)
		entry := c.proposed.Load().Audit
		require.Equal(t, []string{refresh.By, "refresh web", "stack app"}, []string{entry.By, entry.Did, entry.About})
		require.EqualValues(t, 1, c.drafts.Load())
	})
}

func TestRefusalIsReportedAndRetriedWithPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.beforeDraft = func() error { return errors.New("it has no grant") }
		c.lead(t, 12*time.Hour)
		require.EqualValues(t, 4, c.drafts.Load(), "at 02:00, 02:15, 02:45 and 03:45")
		require.Nil(t, c.proposed.Load())
		require.Contains(t, c.loop.Refusals().Why(c.loop.Store.View(), "app"), "it has no grant")

		c.beforeDraft = func() error { return nil }
		c.lead(t, 24*time.Hour)
		require.NotNil(t, c.View().Release("app", 2))
		require.Empty(t, c.loop.Refusals().Why(c.loop.Store.View(), "app"))
	})
}

func TestDraftIsDroppedIfItIsNoLongerDue(t *testing.T) {
	stop := &api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: "app", Action: "stop"}}}
	for name, meanwhile := range map[string]func(*cluster) error{
		"the window closes": func(*cluster) error {
			<-time.After(2 * time.Hour)
			return nil
		},
		"the stack is stopped": func(c *cluster) error {
			_, err := c.Store.Propose(context.Background(), stop)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.beforeDraft = func() error { return meanwhile(c) }
				c.lead(t, 12*time.Hour)
				require.EqualValues(t, 1, c.drafts.Load())
				require.Nil(t, c.proposed.Load())
				require.Empty(t, c.loop.Refusals().Why(c.loop.Store.View(), "app"))
			})
		})
	}
}

func TestNothingHappensWhileTheClockIsInDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.loop.IsClockTrusted = func(time.Time) bool { return false }
		c.lead(t, 48*time.Hour)
		require.Zero(t, c.drafts.Load())
	})
}
