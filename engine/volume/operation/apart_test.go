package operation_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/volume/operation"
)

// withBusyNodes returns a cluster in which load alone would send every task to n3.
func withBusyNodes(t *testing.T) *cluster {
	c := newCluster(t, service("idle"))
	c.stack.Services = append(c.stack.Services, with(service("busy"), func(s *api.ServiceSpec) {
		s.Replicas = 10
		s.Placement.Constraints = []string{"node.hostname != n3"}
	}))
	c.must(c.AddTarget("offsite", time.Hour))
	c.addServices()
	return c
}

// addServices deploys further services, each with one volume. The volume log is the history of data.
func (c *cluster) addServices(services ...*api.ServiceSpec) {
	hour := simulate.Duration(time.Hour)
	for _, svc := range services {
		vol := &api.VolumeSpec{Name: svc.Task.Mounts[0].Source, Shared: true, Backup: &api.BackupSpec{
			Target: "offsite", Every: hour, Keep: &api.BackupKeep{Daily: 1}, Consistency: api.ConsistencyPause,
			Service: svc.Name, MaxPause: hour, Timeout: hour,
		}}
		if vol.Name == "log" {
			vol.History = &api.HistorySpec{Of: "data", Spans: []string{"spans"}, Replay: []string{"replay"}}
		}
		c.stack.Volumes = append(c.stack.Volumes, vol)
	}
	c.stack.Services = append(c.stack.Services, services...)
	c.release()
	c.must(c.Advance(time.Minute))
}

func TestANewHistoryAvoidsTheNodeOfItsVolume(t *testing.T) {
	for name, releases := range map[string][][]*api.ServiceSpec{
		"history first": {{service("archive", "log"), service("db", "data")}},
		"volume first":  {{service("db", "data"), service("wal", "log")}},
		"added later":   {{service("db", "data")}, {service("wal", "log")}},
	} {
		c := withBusyNodes(t)
		for _, services := range releases {
			c.addServices(services...)
		}
		require.NotEqual(t, c.row("data").NodeId, c.row("log").NodeId, name)
	}
}

func TestAMoveOnlyJoinsAHistoryAndItsVolumeAsTheLastChoice(t *testing.T) {
	for moved, archive := range map[string]string{"data": "archive", "log": "wal"} { // the first by name gets n3
		c := withBusyNodes(t)
		c.addServices(service("db", "data"), service(archive, "log"))
		request := operation.MoveRequest{Volume: "shop/" + moved}
		started, err := c.ask(request)
		require.NoError(t, err)
		require.NotEqual(t, "n3", started.Operation.Target)

		c.must(c.NodeSet(started.Operation.Target, &api.SetNode{Availability: api.NodePause}))
		started, err = c.ask(request)
		require.NoError(t, err)
		require.Equal(t, "n3", started.Operation.Target)
		suggested, _ := operation.SuggestMove(c.view(), c.row(moved), "")
		require.Nil(t, suggested)
	}
}
