package target

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/internal/restic"
)

// cluster has the engines e1 and e2 and the worker w1, and answers for them as agent/backup/probe does.
type cluster struct {
	t     *testing.T
	state *state.State
	key   seal.Key

	fails     map[string]error    // by "NODE STEP REPOSITORY"
	snapshots map[string][]string // by URL
	tags      []string            // of each

	mu    sync.Mutex
	asked []string
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, state: state.New(), key: seal.NewKey()}
	c.apply(&api.Command{Kind: &api.Command_PutCluster{PutCluster: &api.Cluster{
		Id: "c", Name: "c", Version: api.CommandSet,
	}}})
	for name, role := range map[string]string{"e1": api.RoleEngine, "e2": api.RoleEngine, "w1": api.RoleAgent} {
		c.apply(&api.Command{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: name, Name: name, Role: role}}})
		c.setNode(name, api.NodeUp, api.CommandSet)
	}
	return c
}

func (c *cluster) apply(command *api.Command) {
	c.t.Helper()
	command.Time = timestamppb.New(time.Unix(int64(c.state.View().Index()), 0))
	require.NoError(c.t, c.state.Apply(c.state.View().Index()+1, command).Err)
}

func (c *cluster) setNode(id, status string, set uint32) {
	c.apply(&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{
		Id: id, Status: status, Facts: &api.NodeFacts{CommandSet: set},
	}}})
}

func (c *cluster) change(b *api.ChangeBackups) {
	c.apply(&api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: b}})
}

func (c *cluster) backUp(subject, id string) {
	c.change(&api.ChangeBackups{Put: []*api.Backup{{Subject: subject, Id: id, Target: "disk"}}})
}

func (c *cluster) AwaitConnected(context.Context, string) bool { return true }

func (c *cluster) Ask(_ context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	q, answer := ask.GetTarget(), &api.Answer{}
	what := fmt.Sprint(node, " ", q.Step, " ", path.Base(q.Repository.Url))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked = append(c.asked, what)
	if err := c.fails[what]; err != nil {
		return nil, fmt.Errorf("node %s: %v", node, err)
	}
	if q.Step == api.TargetWrite {
		answer.BackupWork = []*api.BackupWork{{Snapshot: "written"}}
	}
	for _, id := range c.snapshots[q.Repository.Url] {
		answer.BackupWork = append(answer.BackupWork, &api.BackupWork{Snapshot: id, Tags: c.tags})
	}
	return answer, nil
}

func (c *cluster) put(r *api.PutBackupTargetRequest) (*api.PutBackupTargetResponse, error) {
	change, err := NewChange(c.state.View(), c.key, r, "ann")
	if err != nil {
		return nil, err
	}
	out, err := change.Test(c.t.Context(), c.state.View(), c, "e1")
	if err == nil {
		c.apply(&api.Command{Kind: &api.Command_PutBackupTarget{PutBackupTarget: change.Target}})
	}
	return out, err
}

func disk() *api.PutBackupTargetRequest {
	secrets := &api.BackupSecrets{RecoveryKey: restic.NewKey()}
	return &api.PutBackupTargetRequest{Name: "disk", Url: "/old", Secrets: secrets}
}

func TestNodesTestATarget(t *testing.T) {
	for _, c := range []struct {
		step             string
		fails            error
		refusal, warning string
	}{
		{step: "none"},
		{"e1 read cluster", restic.ErrWrongPassword, "another recovery key: pass that one with --key FILE", ""},
		{"e1 read cluster", restic.ErrMissing, "node e1: restic is not installed", ""},
		{"e1 write probe", errors.New("full"), "cannot write to /old: node e1: full", ""},
		{"e2 read probe", restic.ErrMissing, "restic is missing on e2: " + restic.InstallHint, ""},
		{"w1 read probe", restic.ErrMissing, "", "restic is missing on w1"},
		{"w1 read probe", restic.ErrNoFolder, "what e1 has written there is missing on w1", ""},
		{"w1 read probe", restic.ErrNoRepository, "not the same on all nodes", ""},
		{"e2 read probe", restic.ErrNoSnapshot, "not the same on all nodes", ""},
		{"w1 read probe", restic.ErrStalled, "cannot read from /old on w1: node w1: the target doesn't answer", ""},
		{"e1 delete probe", errors.New("denied"), "cannot delete from /old", ""},
	} {
		cluster := newCluster(t)
		cluster.fails = map[string]error{c.step: c.fails}
		out, err := cluster.put(disk())
		if !strings.HasPrefix(c.step, "e1") {
			require.Equal(t, "e1 delete probe", cluster.asked[len(cluster.asked)-1], c.step)
		}
		switch {
		case c.refusal != "":
			require.ErrorContains(t, err, c.refusal)
		case c.warning != "":
			require.NoError(t, err)
			require.Equal(t, []string{"e1", "e2"}, out.Tested)
			require.Contains(t, strings.Join(out.Warnings, "\n"), c.warning)
		default:
			require.NoError(t, err)
			require.Equal(t, []string{"e1", "e2", "w1"}, out.Tested)
			require.Empty(t, out.Warnings)
		}
	}
}

func TestNodesThatCannotBeAskedAreNamed(t *testing.T) {
	c := newCluster(t)
	c.setNode("e2", api.NodeDown, api.CommandSet)
	c.setNode("w1", api.NodeUp, 0)
	out, err := c.put(disk())
	require.NoError(t, err)
	require.Equal(t, []string{"e1"}, out.Tested)
	require.Regexp(t, "too old for backups on w1.*down: e2", strings.Join(out.Warnings, " "))
}

func TestRotatingCredentialsKeepsThePasswords(t *testing.T) {
	c, r := newCluster(t), disk()
	access := func(secret string) *api.BackupAccess {
		return &api.BackupAccess{Env: map[string]string{restic.AccessKeyID: "id", restic.SecretAccessKey: secret}}
	}
	key := r.Secrets.RecoveryKey
	r.Url = "s3:http://127.0.0.1:1/bucket/"
	_, err := c.put(r)
	require.ErrorContains(t, err, "needs credentials")
	require.Empty(t, c.asked)
	r.Secrets.Access, r.ClusterEvery = access("first-secret"), durationpb.New(5*time.Minute)
	_, err = c.put(r)
	require.NoError(t, err)

	r.Secrets, r.ClusterEvery = &api.BackupSecrets{Access: access("second-secret")}, nil
	_, err = c.put(r)
	require.ErrorContains(t, err, "--replace")
	r.Replace = true
	_, err = c.put(r)
	require.NoError(t, err)

	stored := c.state.View().BackupTarget("disk")
	require.Equal(t, 5*time.Minute, stored.ClusterEvery.AsDuration())
	require.NotContains(t, stored.String(), "second-secret")
	got, err := Repository(c.key, stored, "shop/data")
	require.NoError(t, err)
	require.Equal(t, "s3:http://127.0.0.1:1/bucket/volumes/shop/data", got.Url)
	require.Equal(t, restic.Password(key, "volumes/shop/data"), got.Password)
	require.Equal(t, "second-secret", got.Access.Env[restic.SecretAccessKey])
	require.NotContains(t, got.String(), key)
}

func TestChangesThatWouldLoseBackups(t *testing.T) {
	c := newCluster(t)
	_, err := c.put(disk())
	require.NoError(t, err)
	c.backUp("cluster", "c1")
	c.backUp("shop/data", "d1")

	otherKey := disk()
	otherKey.Replace = true
	_, err = c.put(otherKey)
	require.ErrorContains(t, err, "can't change, because its backups need it")

	same := &api.PutBackupTargetRequest{Name: "disk", Url: "/old"}
	_, err = c.put(same)
	require.ErrorContains(t, err, "the backups are gone from /old: mount its disk")
	same.Replace = true
	out, err := c.put(same)
	require.NoError(t, err)
	require.Contains(t, out.Warnings[0], "the earlier backups are gone")
	c.snapshots = map[string][]string{"/old/volumes/shop/data": {"d1"}}
	again, err := NewChange(c.state.View(), c.key, same, "ann")
	require.NoError(t, err)
	_, err = again.Test(t.Context(), c.state.View(), c, "e1")
	require.NoError(t, err)
	require.Equal(t, c.state.View().BackupsOf("cluster"), again.Lost, "a repository that is there keeps its rows")

	move := &api.PutBackupTargetRequest{Name: "disk", Url: "/new", Replace: true}
	c.snapshots = map[string][]string{"/new/cluster": {"c1"}, "/new/volumes/shop/data": {"d0"}}
	_, err = c.put(move)
	require.ErrorContains(t, err, `/new lacks backup d1 of "shop/data"`)

	tested := c.state.View()
	change, err := NewChange(tested, c.key, move, "ann")
	require.NoError(t, err)
	require.NoError(t, change.CheckSince(tested, tested))
	c.backUp("shop/data", "d2")
	require.ErrorContains(t, change.CheckSince(tested, c.state.View()), "during the test")
	run := &api.BackupRun{Subject: "cluster", Id: "r", Kind: api.RunBackup, Target: "disk"}
	c.change(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}})
	require.ErrorContains(t, change.CheckSince(c.state.View(), c.state.View()), "is using /old")

	c.snapshots["/new/volumes/shop/data"] = []string{"d1", "d2"}
	_, err = c.put(move)
	require.NoError(t, err)
}

// A deletion doesn't wait for a test, which must then not bring the target back.
func TestATargetThatIsDeletedDuringItsTestStaysDeleted(t *testing.T) {
	c, r := newCluster(t), disk()
	_, err := c.put(r)
	require.NoError(t, err)
	tested := c.state.View()
	change, err := NewChange(tested, c.key, r, "ann")
	require.NoError(t, err)

	remove := &api.RemoveBackupTarget{Name: "disk"}
	c.apply(&api.Command{Kind: &api.Command_RemoveBackupTarget{RemoveBackupTarget: remove}})
	require.ErrorContains(t, change.CheckSince(tested, c.state.View()), "has changed during the test")
}

func TestThePathOfAnotherCluster(t *testing.T) {
	c, r := newCluster(t), disk()
	c.snapshots = map[string][]string{"/old/cluster": {"c1"}}
	r.KeyCluster = "prod"
	_, err := c.put(r)
	require.ErrorContains(t, err, "has the backups of another cluster")
	r.KeyCluster, c.tags = "", []string{"cluster=prod"}
	_, err = c.put(r)
	require.ErrorContains(t, err, "has the backups of another cluster")
	r.Replace = true
	_, err = c.put(r)
	require.NoError(t, err)
}

func TestTheTargetsOfARehearsalAreReadOnly(t *testing.T) {
	c, r := newCluster(t), disk()
	_, err := c.put(r)
	require.NoError(t, err)
	row := c.state.View().BackupTarget("disk")
	for _, command := range []*api.Command{
		{Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Lineage: &api.Lineage{Rehearsal: true}}}},
		{Kind: &api.Command_PutBackupTarget{PutBackupTarget: row}},
	} {
		c.apply(command)
		opened, err := Repository(c.key, c.state.View().BackupTarget("disk"), "shop/data")
		require.NoError(t, err)
		require.True(t, opened.ReadOnly)
	}
	_, err = c.put(r)
	require.ErrorIs(t, err, restic.ErrReadOnly)
}
