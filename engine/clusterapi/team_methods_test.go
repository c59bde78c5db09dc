package clusterapi_test

import (
	"context"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// calling returns a function that calls a handler with a request.
func calling[In, Out any](
	handler func(context.Context, *connect.Request[In]) (*connect.Response[Out], error), request *In,
) func(context.Context) error {
	return func(ctx context.Context) error {
		_, err := handler(ctx, connect.NewRequest(request))
		return err
	}
}

// Every method for deployers refuses a limited operator's request about another stack. A new method needs a row here.
func TestEveryMethodOfDeployersRefusesOtherStacks(t *testing.T) {
	d := secretDesk{newDesk(t)}
	d.create("old")
	job := container("job")
	job.Mode, job.Job, job.Task.Pull = api.ModeJob, &api.JobPolicy{}, api.PullNever
	for _, path := range []string{"/one", "/two"} {
		web := withRoute(container("web"), &api.RouteSpec{Host: "b.test", Path: path})
		web.Task.Command = []string{path}
		d.must(stackOf("b", web))
		require.NoError(t, d.world.Advance(time.Hour))
	}
	d.must(stackOf("c", job))
	const web = "b/web"
	volume, value := &api.VolumeRequest{Volume: "b/data"}, []byte("new")
	calls := map[string]func(context.Context) error{
		"Apply":     calling(d.Apply, &api.ApplyRequest{Bundle: &api.Bundle{Hash: "b"}}),
		"BeginPush": calling(d.BeginPush, &api.BeginPushRequest{Stack: "b"}),
		"CommitImage": func(ctx context.Context) error {
			return d.CommitImage(ctx, connect.NewRequest(&api.CommitImageRequest{Stack: "b"}), nil)
		},
		"PushLayer": nil, // it names no stack; see TestALayerOfAnotherStackHasToBeSent
		"Tunnel":    nil, // no node joins it without OpenTunnel

		"RemoveVolume":          calling(d.RemoveVolume, &api.RemoveVolumeRequest{Volume: volume.Volume}),
		"UndeleteVolume":        calling(d.UndeleteVolume, volume),
		"AdoptVolume":           calling(d.AdoptVolume, volume),
		"RenameVolume":          calling(d.RenameVolume, &api.RenameVolumeRequest{Volume: volume.Volume, Name: "x"}),
		"AbandonVolume":         calling(d.AbandonVolume, volume),
		"MoveVolume":            calling(d.MoveVolume, &api.MoveVolumeRequest{Volume: volume.Volume}),
		"RestoreVolume":         calling(d.RestoreVolume, &api.RestoreVolumeRequest{Volume: volume.Volume}),
		"ImportVolume":          calling(d.ImportVolume, volume),
		"CancelVolumeOperation": calling(d.CancelVolumeOperation, volume),

		"RunBackup":    calling(d.RunBackup, &api.RunBackupRequest{Subject: volume.Volume, Kind: api.RunBackup}),
		"CancelBackup": calling(d.CancelBackup, &api.CancelBackupRequest{Subject: api.ClusterSubject}),

		"SetStack":        calling(d.SetStack, &api.SetStackRequest{Name: "b", Action: api.StackStop}),
		"RollbackStack":   calling(d.RollbackStack, &api.RollbackStackRequest{Stack: "b", Confirm: true}),
		"RefreshStack":    calling(d.RefreshStack, &api.RefreshStackRequest{Stack: "b", DryRun: true}),
		"ScaleService":    calling(d.ScaleService, &api.ScaleServiceRequest{Service: web, Replicas: 1}),
		"RestartService":  calling(d.RestartService, &api.RestartServiceRequest{Service: web}),
		"RollbackService": calling(d.RollbackService, &api.RollbackServiceRequest{Service: web, Confirm: true}),
		"RemoveService":   calling(d.RemoveService, &api.RemoveServiceRequest{Service: web}),
		"UpdateService": calling(d.UpdateService, &api.UpdateServiceRequest{
			Service: web, Fields: []*api.FieldChange{{Path: "task.env[A]", New: "1"}}, Confirm: true,
		}),
		"SignalRollout": calling(d.SignalRollout, &api.SignalRolloutRequest{Service: web, Signal: "pause"}),
		"RunJob":        calling(d.RunJob, &api.RunJobRequest{Job: "c/job"}),
		"CancelJob":     calling(d.CancelJob, &api.CancelJobRequest{Job: "c/job"}),
		"OpenTunnel":    calling(d.OpenTunnel, &api.OpenTunnelRequest{Target: web}),

		"PutSecret":    calling(d.PutSecret, &api.PutSecretRequest{Name: "pw", Value: value, Replace: true}),
		"RemoveSecret": calling(d.RemoveSecret, &api.RemoveSecretRequest{Name: "pw"}),
		"RotateSecret": calling(d.RotateSecret, &api.RotateSecretRequest{Name: "pw", Value: value}),
		"StartSecretRotation": calling(d.StartSecretRotation, &api.StartSecretRotationRequest{
			Name: "pw", Value: value,
		}),

		"RetryRoute":     calling(d.RetryRoute, &api.RetryRouteRequest{Host: "b.test"}),
		"RenewRoute":     calling(d.RenewRoute, &api.RenewRouteRequest{Host: "b.test"}),
		"SetMaintenance": calling(d.SetMaintenance, &api.SetMaintenanceRequest{Host: "b.test", On: true}),

		// These need a problem; see TestATeamOnlyAcknowledgesItsOwnProblems in cmd/e2e/together.
		"AcknowledgeProblem": nil, "WithdrawAcknowledgement": nil,
	}
	ctx := d.caller("ci", api.RoleDeploy, "a")
	before := d.View().Index()
	methods := api.File_engine_api_cluster_proto.Services().ByName("ClusterService").Methods()
	for i := range methods.Len() {
		name := string(methods.Get(i).Name())
		policy := api.PolicyOf("/" + apiconnect.ClusterServiceName + "/" + name)
		call, isListed := calls[name]
		require.Equal(t, policy.GetCaller() == api.MethodPolicy_DEPLOYER, isListed, "is %s for deployers?", name)
		if call != nil {
			wantDenied(t, call(ctx), name)
		}
		if policy.GetCaller() == api.MethodPolicy_VIEWER && name != "CreateLoginLink" {
			require.Nil(t, policy.GetAudit(), "%s is for viewers, so it must be read-only", name)
		}
	}
	require.Equal(t, before, d.View().Index())
}
