package dispatch

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

func dumpBy(service, load string) *api.BackupSpec {
	hour := durationpb.New(time.Hour)
	return &api.BackupSpec{
		Target: "t", Every: hour, MaxPause: hour, Timeout: hour, Keep: &api.BackupKeep{Daily: 1}, Service: service,
		Consistency: api.ConsistencyDump, Dump: []string{"dump"}, Restore: []string{load},
	}
}

// database returns a stack with one service, whose password is the stack's name.
func database(stack, service, image, path string, volume *api.VolumeSpec) simulate.Source {
	task := &api.TaskSpec{
		Runtime: api.RuntimeDocker, Image: image, Env: map[string]string{"PW": api.SecretPlaceholder("pw", false)},
		Mounts:  []*api.Mount{{Type: api.MountVolume, Source: volume.Name, Target: path}},
		Secrets: []*api.FileRef{{Name: "pw", Digest: "d", ValueOnly: true}},
	}
	return simulate.Source{
		Spec: &api.StackSpec{
			Name: stack, Secrets: []*api.SecretSpec{{Name: "pw"}}, Volumes: []*api.VolumeSpec{volume},
			Services: []*api.ServiceSpec{{Name: service, Mode: api.ModeReplicated, Replicas: 1, Task: task}},
		},
		Secrets: []*api.SecretValue{{Stack: stack, Name: "pw", Digest: "d", Sealed: []byte(stack)}},
	}
}

// orderInto deploys prod and another release, and returns the order to restore the dump of prod/data into a volume.
func orderInto(t *testing.T, id string, next simulate.Source, agentSet uint32) (*api.BackupOrder, error) {
	w, was := simtest.New(), dumpBy("db", "load")
	require.NoError(t, w.NodeUp(&api.Node{Id: "a", Name: "a"}))
	prod := database("prod", "db", "pg:1", "/db", &api.VolumeSpec{Name: "data", Backup: was})
	for _, release := range []simulate.Source{prod, next} {
		_, err := w.ApplySource(release, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
	require.NoError(t, w.NodeSet("a", &api.SetNode{Facts: &api.NodeFacts{CommandSet: agentSet}}))
	o := &api.BackupOrder{Run: &api.BackupRun{
		Subject: "prod/data", Kind: api.RunRestore, VolumeKey: api.VolumeKey(id, 1), NodeId: "a", NodeName: "a",
		Backup: &api.Backup{Subject: "prod/data", Spec: was, Root: &api.FolderMode{Uid: 999, Mode: 0o700}},
	}}
	open := func(_ string, sealed []byte) ([]byte, error) { return sealed, nil }
	return o, builder{w.State.View(), open, slog.New(slog.DiscardHandler)}.addScratchTasks(o)
}

func TestTheServiceOfTheTargetLoadsADump(t *testing.T) {
	plain, own := &api.VolumeSpec{Name: "new"}, &api.VolumeSpec{Name: "new", Backup: dumpBy("sql", "own")}
	perSlot := &api.VolumeSpec{Name: "new-" + api.TaskPlaceholder("slot")}
	reader := database("test", "db", "pg:2", "/db", plain)
	reader.Spec.Services[0].Task.Mounts[0].ReadOnly = true
	for name, test := range map[string]struct {
		into string
		next simulate.Source
		want string // image, password and command
	}{
		"own dump":       {"test/new", database("test", "sql", "gis", "/x", own), "gis test own"},
		"same name":      {"test/new", database("test", "db", "gis", "/x", plain), "gis test load"},
		"same image":     {"test/new", database("test", "sql", "pg:2", "/x", plain), "pg:2 test load"},
		"same path":      {"test/new", database("test", "sql", "gis", "/db", plain), "gis test load"},
		"per slot":       {"test/new-1", database("test", "db", "pg:2", "/db", perSlot), "pg:2 test load"},
		"source is gone": {"prod/new", database("prod", "sql", "gis", "/x", plain), "gis prod load"},
		"other program":  {"test/new", database("test", "look", "busybox", "/x", plain), "pg:1 prod load"},
		"only a reader":  {"test/new", reader, "pg:1 prod load"},
		"not mounted":    {"test/copy", database("test", "db", "pg:2", "/db", plain), "pg:1 prod load"},
	} {
		t.Run(name, func(t *testing.T) {
			o, err := orderInto(t, test.into, test.next, api.CommandSet)
			require.NoError(t, err)
			require.Equal(t, test.want, o.Loader.Spec.Image+" "+o.Loader.Spec.Env["PW"]+" "+o.Load[0])
		})
	}
}

func TestADumpGetsTheOwnerOfItsTarget(t *testing.T) {
	alpine := database("test", "db", "pg:2", "/db", &api.VolumeSpec{Name: "data", Owner: "70:70"})
	o, err := orderInto(t, "test/data", alpine, api.CommandSet)
	require.NoError(t, err)
	require.EqualValues(t, 70, o.Run.Backup.Root.Uid)
}

func TestOlderAgentsOnlyLoadUnderTheSameName(t *testing.T) {
	_, err := orderInto(t, "test/new", database("test", "db", "pg:2", "/db", &api.VolumeSpec{Name: "new"}), 11)
	require.ErrorContains(t, err, "older orch")
	_, err = orderInto(t, "test/data", database("test", "db", "pg:2", "/db", &api.VolumeSpec{Name: "data"}), 11)
	require.NoError(t, err)
}
