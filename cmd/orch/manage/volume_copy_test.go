package manage

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// oneCopy is a cluster in which every request means the same row.
type oneCopy struct {
	clients.Cluster
	row      *api.Volume
	warning  string
	reverses string
}

func (c *oneCopy) PurgeVolume(
	context.Context, *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	r := &api.VolumeResponse{Volumes: []*api.Volume{c.row}, Warning: c.warning, Reverses: c.reverses}
	return connect.NewResponse(r), nil
}

func (*oneCopy) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	return connect.NewResponse(&api.ListVolumesResponse{}), nil
}

// While the question is open, another operator may undelete the copy, which puts the newer one into the trash.
func TestAnAnswerOnlyCountsForTheCopiesInTheQuestion(t *testing.T) {
	for number, isSame := range map[uint64]bool{1: true, 2: false} {
		cmd, cluster := &cobra.Command{}, &oneCopy{row: &api.Volume{Id: "shop/data", Number: 1}}
		change := copyChange{
			method: clients.Cluster.PurgeVolume,
			question: func([]*api.Volume, func(*api.Volume) string) string {
				cluster.row = &api.Volume{Id: "shop/data", Number: number, Epoch: 7}
				return ""
			},
		}
		_, err := change.confirm(cmd, cluster, &api.VolumeRequest{Volume: "shop/data"})
		require.Equal(t, isSame, err == nil, err)
	}
}

func TestTheQuestionAboutACopyHasTheWarning(t *testing.T) {
	cmd := &cobra.Command{}
	cmd.SetIn(strings.NewReader("")) // without a terminal, the error has the question
	cluster := &oneCopy{row: &api.Volume{Id: "shop/data"}, warning: "db will wait"}
	change := copyChange{
		method:   clients.Cluster.PurgeVolume,
		question: func([]*api.Volume, func(*api.Volume) string) string { return "Continue?" },
	}
	_, err := change.confirm(cmd, cluster, &api.VolumeRequest{Volume: "shop/data"})
	require.ErrorContains(t, err, "Warning: db will wait.\nContinue?")

	cluster.reverses = "This reverses the move."
	_, err = change.confirm(cmd, cluster, &api.VolumeRequest{Volume: "shop/data"})
	require.ErrorContains(t, err, "This reverses the move.\nContinue?")
}
