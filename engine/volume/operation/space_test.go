package operation_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

const mib = 1 << 20

func (c *cluster) editFacts(node string, change func(*api.NodeFacts)) {
	facts := proto.CloneOf(c.view().Node(node).Facts)
	change(facts)
	c.setNode(&api.SetNode{Id: node, Facts: facts})
}

func freeBytes(free uint64) func(*api.NodeFacts) {
	return func(f *api.NodeFacts) {
		for _, r := range f.Runtimes {
			r.RoomForVolumes = &free
		}
	}
}

func fullVolumeDisk(f *api.NodeFacts) {
	f.Shortages = []*api.Shortage{{Resource: api.ResourceDisk, Path: "/var/lib/docker/volumes", NearlyFull: true}}
}

// recoveryNode returns where a backup of shop/data with some size would be recovered.
func (c *cluster) recoveryNode(size uint64) string {
	c.t.Helper()
	started, err := operation.Recover(c.view(), operation.RecoverRequest{
		ID: "op", Row: c.row("data"),
		ContentOf: func(row *api.Volume) operation.Content {
			b := c.backupOf(row)
			b.Size = size
			return operation.Content{Backup: b}
		},
	}, c.Now)
	c.must(err)
	return started.Operation.Target
}

func TestRoomRanksAboveTheNodeOfAHistory(t *testing.T) {
	for name, fill := range map[string]func(*api.NodeFacts){
		"nearly full": fullVolumeDisk,
		"too small":   freeBytes(236 * mib),
	} {
		t.Run(name, func(t *testing.T) {
			c := withBusyNodes(t)
			c.addServices(service("db", "data"), service("wal", "log"))
			c.down(c.row("data").NodeId)
			other := c.recoveryNode(737 * mib)
			require.NotEqual(t, c.row("log").NodeId, other)

			c.editFacts(other, fill)
			require.Equal(t, c.row("log").NodeId, c.recoveryNode(737*mib))
		})
	}
}

func TestASmallDiskTakesASmallBackup(t *testing.T) {
	c := newCluster(t).withBackups()
	c.down("n1")
	c.editFacts("n2", freeBytes(236*mib))
	require.Equal(t, "n2", c.recoveryNode(10*mib))
	require.Equal(t, "n3", c.recoveryNode(737*mib))

	// The figures are rough, so only the node itself refuses.
	c.editFacts("n3", freeBytes(100*mib))
	require.Equal(t, "n2", c.recoveryNode(737*mib))
}

func TestNoMoveToAFullNodeIsSuggested(t *testing.T) {
	for _, fill := range []func(*api.NodeFacts){fullVolumeDisk, freeBytes(17 * mib)} {
		c := newCluster(t)
		c.editFacts("n2", fill)
		suggested, _ := operation.SuggestMove(c.view(), c.row("data"), "")
		require.Equal(t, "n3", suggested.GetId())

		c.editFacts("n3", fill)
		suggested, _ = operation.SuggestMove(c.view(), c.row("data"), "")
		require.Nil(t, suggested)
	}
}

func TestLackOfRoomNamesTheTrash(t *testing.T) {
	const purge = "`orch volume purge shop/data --node n1"
	c := newCluster(t).withBackups()
	moveToFullNode := func(node string) {
		c.start(c.ask(operation.MoveRequest{To: node}))
		c.work(&api.VolumeWork{Size: 200 * mib, Free: 17 * mib})
		c.lead()
		c.expectOutcome(api.OutcomeFailed, "17 MiB free")
	}
	c.move()
	c.until("")
	moveToFullNode("n3")
	require.NotContains(t, phrase.Reason(c.op()), "purge")
	moveToFullNode("n1")
	require.Contains(t, phrase.Reason(c.op()), purge)

	c.down("n2")
	for problem, isAboutRoom := range map[string]bool{
		"the disk has less than 64 MiB free: " + volumeop.MakeRoomAdvice: true,
		"write /data/a: no space left on device":                         true,
		"wrong password":                                                 false,
	} {
		c.start(c.askRecover("n1"))
		c.finishRuns(&api.BackupWork{Error: problem})
		c.lead()
		c.expectOutcome(api.OutcomeFailed, problem)
		if isAboutRoom {
			require.Contains(t, phrase.Reason(c.op()), purge)
		} else {
			require.NotContains(t, phrase.Reason(c.op()), "purge")
		}
	}
}
