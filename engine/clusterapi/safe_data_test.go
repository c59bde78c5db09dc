package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
)

// writerOf returns a stack whose service db writes to a volume.
func writerOf(stack string, vol *api.VolumeSpec, replicas int32) *api.StackSpec {
	db := container("db")
	db.Replicas = replicas
	db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: vol.Name, Target: "/d", Shared: vol.Shared}}
	s := stackOf(stack, db)
	s.Volumes = []*api.VolumeSpec{vol}
	return s
}

// tryDeploy deploys a stack, and lets it converge.
func (d *desk) tryDeploy(stack *api.StackSpec, r *api.ApplyRequest) (*connect.Response[api.ApplyResponse], error) {
	d.stack, r.Bundle = stack, &api.Bundle{Hash: stack.Name}
	defer func() { require.NoError(d, d.world.Advance(time.Minute)) }()
	return d.Apply(d.Context(), connect.NewRequest(r))
}

func TestSeveralWritersNeedAChoice(t *testing.T) {
	for name, c := range map[string]struct {
		volume *api.VolumeSpec
		advice string
	}{
		"local":             {&api.VolumeSpec{Name: "v"}, `copies = "one"`},
		"shared, but split": {&api.VolumeSpec{Name: "v", Shared: true}, `copies = "one"`},
		"shared storage":    {&api.VolumeSpec{Name: "v", Unpinned: true}, "shared = True"},
		"shared there":      {&api.VolumeSpec{Name: "v", Unpinned: true, Shared: true}, ""},
		"one copy":          {&api.VolumeSpec{Name: "v", Copies: api.CopiesOne}, ""},
		"one for each":      {&api.VolumeSpec{Name: "v-" + api.TaskPlaceholder("slot")}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			_, err := d.tryDeploy(writerOf("s", c.volume, 1), &api.ApplyRequest{})
			require.NoError(t, err)
			_, byPlaybook := d.tryDeploy(writerOf("s", c.volume, 2), &api.ApplyRequest{})
			scale := &api.ScaleServiceRequest{Service: "s/db", Replicas: 3}
			_, byScale := d.ScaleService(t.Context(), connect.NewRequest(scale))
			for _, err := range []error{byPlaybook, byScale} {
				if c.advice == "" {
					require.NoError(t, err)
				} else {
					require.ErrorContains(t, err, c.advice)
				}
			}
		})
	}
}

func TestVolumesAreBackedUpOnceTheClusterHasATarget(t *testing.T) {
	d := newDesk(t)
	deploy := func(stack *api.StackSpec) (*api.BackupSpec, *api.ApplyResponse) {
		out, err := d.tryDeploy(stack, &api.ApplyRequest{})
		require.NoError(t, err)
		return spec.DeclaredVolume(d.View().ReleaseInForce(stack.Name).Spec, "v").Backup, out.Msg
	}
	plain := func(stack string) *api.StackSpec { return writerOf(stack, &api.VolumeSpec{Name: "v"}, 1) }
	backup, _ := deploy(plain("s"))
	require.Nil(t, backup)

	target := &api.BackupTarget{Name: "offsite", Url: "/b", Sealed: []byte("x"), KeyDigest: "k"}
	_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_PutBackupTarget{PutBackupTarget: target}})
	require.NoError(t, err)
	backup, out := deploy(plain("s"))
	require.Equal(t, "offsite", backup.GetTarget())
	require.Equal(t, api.ConsistencyPause, backup.Consistency)
	require.Contains(t, out.Warnings[0], "daily backups begin for v (")
	for _, change := range out.Changes {
		require.NotEqual(t, api.EffectRollout, change.Effect)
	}
	_, out = deploy(plain("s"))
	require.False(t, out.Changed)

	backup, _ = deploy(writerOf("cache", &api.VolumeSpec{Name: "v", NoBackup: true}, 1))
	require.Nil(t, backup)
	preview := plain("preview")
	preview.Ttl = durationpb.New(time.Hour)
	backup, _ = deploy(preview)
	require.Nil(t, backup)

	_, err = d.DeleteBackupTarget(t.Context(), connect.NewRequest(&api.DeleteBackupTargetRequest{Name: "offsite"}))
	require.NoError(t, err, "no playbook names it")
}

func TestAStackStaysOffOtherClusters(t *testing.T) {
	d := newDesk(t)
	stack := stackOf("s", container("web"))
	stack.Cluster = "prod"
	_, err := d.tryDeploy(stack, &api.ApplyRequest{Force: true, Replace: true})
	require.ErrorContains(t, err, `belongs on the cluster "prod"`)
	stack.Cluster = d.View().Cluster().Name
	_, err = d.tryDeploy(stack, &api.ApplyRequest{})
	require.NoError(t, err)
}

func TestACloneInAnotherFolderStartsNoSecondStack(t *testing.T) {
	d := newDesk(t)
	deploy := func(stack, folder string, accept ...string) error {
		s := writerOf(stack, &api.VolumeSpec{Name: "v"}, 1)
		s.Labels = map[string]string{spec.ComposeLabel: "compose.yaml"}
		checkout := &api.Checkout{Folder: folder, Subfolder: ".", Remote: "host/shop"}
		_, err := d.tryDeploy(s, &api.ApplyRequest{Checkout: checkout, Accept: accept})
		return err
	}
	require.NoError(t, deploy("staging", "/a/shop"))
	require.NoError(t, deploy("shop", "/a/shop"))
	require.ErrorContains(t, deploy("shop-main", "/b/Shop_main"), "add -p shop.")
	require.NoError(t, deploy("pr-1", "/b/Shop_main"), "-p has named it")
	require.NoError(t, deploy("shop-main", "/c/Shop.main", api.RiskSecondStack))
}

func TestARotationThatLocksClientsOutIsRefused(t *testing.T) {
	d := newOwnDesk(t)
	stack := writerOf("s", &api.VolumeSpec{Name: "v"}, 1)
	stack.Secrets = []*api.SecretSpec{{Name: "pw", Generate: 32}}
	db := stack.Services[0].Task
	db.Image, db.Pull, db.Mounts[0].Target = "postgres:17", api.PullNever, "/var/lib/postgresql/data"
	db.Env = map[string]string{"POSTGRES_PASSWORD_FILE": "/run/secrets/pw"}
	db.Secrets = []*api.FileRef{{Name: "pw", Path: "/run/secrets/pw"}}
	d.release(stack)

	rotation := &api.RotateSecretRequest{Name: "s/pw"}
	_, err := d.RotateSecret(t.Context(), connect.NewRequest(rotation))
	require.ErrorContains(t, err, "--accept lockout")
	require.EqualValues(t, 1, d.View().Stack("s").Release)
	rotation.Accept = []string{api.RiskLockout}
	d.done(errorOf(d.RotateSecret(t.Context(), connect.NewRequest(rotation))))
}

func TestAcceptingAnotherProjectDoesNotAcceptAnotherEnvFile(t *testing.T) {
	d := newDesk(t)
	first := &api.ApplyRequest{Checkout: &api.Checkout{Folder: "/a"}}
	_, err := d.tryDeploy(stackOf("s", container("web")), first)
	require.NoError(t, err)
	_, err = d.tryDeploy(stackOf("s", container("web"), container("worker")), &api.ApplyRequest{
		Checkout: &api.Checkout{Folder: "/b", EnvFiles: []string{"staging.env"}},
		Accept:   []string{api.RiskOtherProject},
	})
	require.ErrorContains(t, err, "--accept other-env")
}
