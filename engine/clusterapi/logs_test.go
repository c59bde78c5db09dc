package clusterapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestFollowWithAnEndTime(t *testing.T) {
	for offset, want := range map[time.Duration]string{
		-time.Hour: "the end time is in the past", time.Hour: "use either --follow or --until",
	} {
		filter := &api.LogFilter{Until: timestamppb.New(time.Now().Add(offset))}
		require.ErrorContains(t, checkFilter(&api.LogsRequest{Follow: true, Filter: filter}), want)
	}
}
