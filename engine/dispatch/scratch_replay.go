package dispatch

import (
	"fmt"
	"strconv"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// addReplayJob fills in the job that turns the restored files of a history into the data of its volume. It is the task
// of the history's service, with the replay command in place of its own.
func (b builder) addReplayJob(o *api.BackupOrder) error {
	run := o.Run
	// The plan has checked this, but the node may have been downgraded since.
	if err := state.CheckCanReplay(b.view.Node(run.NodeId)); err != nil {
		return err
	}
	history, replayer, err := b.view.ReplayerOf(run)
	if err != nil {
		return err
	}
	command := HistoryCommands(*history).GetReplay()
	if len(command) == 0 {
		return fmt.Errorf("the history %q has no replay command: add one to its playbook", run.Subject)
	}
	o.JobTimeout = replayer.Declared.GetBackup().GetTimeout()
	o.Job, err = b.scratchTask(asReplayJob(replayer.Service, command, run.Replay), replayer.Names)
	return err
}

// asReplayJob returns a copy of a service that runs a replay command once.
func asReplayJob(svc *api.Service, command []string, replay *api.Replay) *api.Service {
	job := proto.CloneOf(svc)
	job.Spec.Mode = api.ModeJob
	job.Spec.Ports = nil

	task := job.Spec.Task
	task.Entrypoint = command[:1] // without one, the image's entrypoint would run
	task.Command = command[1:]
	task.Health = nil
	if task.Env == nil {
		task.Env = map[string]string{}
	}
	task.Env[api.EnvReplaySpan] = replay.Span
	task.Env[api.EnvReplayUntil] = ""
	if replay.Until != nil {
		task.Env[api.EnvReplayUntil] = strconv.FormatInt(replay.Until.AsTime().UnixMicro(), 10)
	}
	return job
}
