package risk_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/volume/risk"
)

// shop is a stack in which web needs db through a gateway, and archive has the history of db's volume.
type shop struct {
	db, archive, web *api.ServiceSpec
	*api.StackSpec
}

func newShop() shop {
	s := shop{StackSpec: &api.StackSpec{Name: "shop"}}
	add := func(name string, volume *api.VolumeSpec) *api.ServiceSpec {
		svc := &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1, Placement: &api.Placement{},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
		}
		if volume != nil {
			svc.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: volume.Name, Target: "/data"}}
			s.Volumes = append(s.Volumes, volume)
		}
		s.Services = append(s.Services, svc)
		return svc
	}
	s.db = add("db", &api.VolumeSpec{Name: "data"})
	s.db.Task.Command = []string{"sh", "/opt/orch/start.sh"}
	s.archive = add("db-archive", &api.VolumeSpec{Name: "log"})
	s.archive.Task.Command = []string{"sh", "/opt/orch/archive/receive.sh"}
	s.archive.Task.Env = map[string]string{"ORCH_PG_ARCHIVE": "/data"}
	add("gateway", nil).DependsOn = []*api.Dependency{{Service: "db", Condition: api.ConditionReady}}
	s.web = add("web", &api.VolumeSpec{Name: "files"})
	s.web.DependsOn = []*api.Dependency{{Service: "gateway", Condition: api.ConditionReady}}
	s.web.Ports = []*api.PortSpec{{Target: 80, Protocol: "tcp", Mode: "ingress"}}
	s.web.Routes = []*api.RouteSpec{{Host: "shop.test", Path: "/", Port: 80, Tls: "off"}}
	return s
}

func (s shop) deploy(t *testing.T) *simulate.World {
	w := simtest.New()
	for _, node := range []string{"a", "b", "c", "d"} {
		require.NoError(t, w.NodeUp(&api.Node{Id: node}))
	}
	_, err := w.Apply(s.StackSpec, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	return w
}

func describe(w *simulate.World) (lines []string) {
	for _, r := range risk.ByNode(w.State.View(), "", w.Now) {
		line := fmt.Sprint(r.Node, " ", r.Sites)
		for _, v := range r.Volumes {
			line += " " + v.Id + ": " + v.Protection
		}
		lines = append(lines, line)
	}
	return lines
}

func TestASiteNeedsTheNodesOfItsDataButNotOfAHistory(t *testing.T) {
	w := newShop().deploy(t)
	require.Equal(t, []string{
		"a [shop.test] shop/data: its history shop/log is on b",
		"b [] shop/log: no backup",
		"d [shop.test] shop/files: no backup",
	}, describe(w))
	require.Equal(t, []string{
		"shop.test needs a and d: it is down if any one of them is.",
		"To depend on a alone, run `orch volume move shop/files a`.",
		"Then add `near = db.service` to web in the playbook, so that the data stays together.",
	}, risk.Advice(w.State.View(), "shop"))

	require.NoError(t, w.NodeDown("b"))
	require.Contains(t, describe(w), "a [shop.test] shop/data: no backup")
	require.NoError(t, w.SetStack("shop", api.StackStop))
	require.Contains(t, describe(w), "d [] shop/files: no backup")
}

func TestDataThatIsApartOnPurposeGetsNoCommand(t *testing.T) {
	s := newShop()
	s.web.Placement.Constraints = []string{"node.hostname == d"}
	require.Len(t, risk.Advice(s.deploy(t).State.View(), "shop"), 1)
}

func TestASiteSurvivesTheLossOfOneReplica(t *testing.T) {
	s := newShop()
	s.db.Replicas = 3
	s.Volumes[0].Replica = true
	w := s.deploy(t)
	require.Empty(t, risk.Advice(w.State.View(), "shop"))
	require.NotContains(t, fmt.Sprint(describe(w)), "shop/data")
}

func TestASiteDependsOnItsLastReplica(t *testing.T) {
	s := newShop()
	s.db.Replicas = 2
	s.Volumes[0].Replica = true
	s.web.Placement.Constraints = []string{"node.hostname != a", "node.hostname != b"}
	w := s.deploy(t)
	require.NoError(t, w.NodeDown("b"))
	require.Contains(t, fmt.Sprint(describe(w)), "a [shop.test] shop/data")
	require.Len(t, risk.Advice(w.State.View(), "shop"), 1, "nothing should move because of an outage")
}

// Each of 1,000 nodes has its own copy of a volume with backups.
func BenchmarkByNode(b *testing.B) {
	w := simtest.New()
	w.Committed = nil // its checks take too long at this size
	for i := range 1000 {
		require.NoError(b, w.NodeUp(&api.Node{Id: fmt.Sprint("n", i)}))
	}
	s := newShop()
	s.web.Mode = api.ModeGlobal
	s.web.Replicas = 0
	hour := simulate.Duration(time.Hour)
	s.Volumes[2].Backup = &api.BackupSpec{
		Target: "offsite", Service: "web", Consistency: api.ConsistencyLive, Keep: &api.BackupKeep{Daily: 1},
		Every: hour, MaxPause: hour, Timeout: hour,
	}
	_, err := w.Apply(s.StackSpec, "run")
	require.NoError(b, err)
	require.NoError(b, w.Advance(time.Minute))
	for b.Loop() {
		require.Len(b, risk.ByNode(w.State.View(), "", w.Now), 1000)
	}
}
