package dispatch

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// addScratchTasks adds the temporary tasks that an order's run needs: the loader, a copy of the database's task into
// which a dump is loaded, and the job that verifies or replays the restored data. They are made from the services as
// they are now. The agent isolates them.
func (b builder) addScratchTasks(o *api.BackupOrder) error {
	run := o.Run
	if !state.RunsTasks(run) {
		return nil
	}
	if run.Replay != nil {
		return b.addReplayJob(o)
	}
	// This is the service that mounts the volume. The job needs it even without a dump, for the path of the data.
	loader, err := b.view.LoaderOf(run)
	if err != nil {
		return err
	}
	if run.Backup.GetSpec().GetConsistency() == api.ConsistencyDump {
		if err := b.addLoader(o, loader); err != nil {
			return err
		}
	}
	if run.Kind == api.RunVerify && run.Spec.GetVerify() != "" {
		return b.addVerifyJob(o, loader)
	}
	return nil
}

// addVerifyJob fills in the job that checks the restored data of an order.
func (b builder) addVerifyJob(o *api.BackupOrder, loader *state.Loader) (err error) {
	run := o.Run
	stack, volume, _ := strings.Cut(run.Subject, "/")
	job := b.view.Service(stack + "/" + run.Spec.Verify)
	if job.GetSpec().GetMode() != api.ModeJob || job.Removed {
		return fmt.Errorf("stack %s no longer has the job %q: `orch backup verify %s` uses the one that it has now",
			stack, run.Spec.Verify, run.Subject)
	}
	if o.Job, err = b.scratchTask(job, loader.Names); err != nil {
		return err
	}
	// The job finds the data at the same path as the service does, in place of any mount of its own there.
	data := &api.Mount{Type: api.MountVolume, Source: volume, Target: loader.Mount.Target}
	data.Alias = loader.Names.Fill(loader.Mount.Alias) // names a process's variable for a renamed volume
	isCovered := func(m *api.Mount) bool { return m.Target == data.Target }
	o.Job.Spec.Mounts = append(slices.DeleteFunc(o.Job.Spec.Mounts, isCovered), data)
	o.Job.Volumes = append(o.Job.Volumes, &api.VolumeSpec{Name: volume})
	o.JobTimeout = job.Spec.Job.GetTimeout()
	return nil
}

// knowsLoaderVolume is the command set since which agents obey BackupOrder.loader_volume.
const knowsLoaderVolume = 12

// addLoader fills in the task and the command that load the dump of an order.
func (b builder) addLoader(o *api.BackupOrder, loader *state.Loader) (err error) {
	// The two volumes differ in a restore with --as.
	fromStack, fromName, _ := strings.Cut(o.Run.Subject, "/")
	intoStack, intoName, _ := strings.Cut(loader.Volume, "/")
	if intoName != fromName {
		if b.view.Node(o.Run.NodeId).GetFacts().GetCommandSet() < knowsLoaderVolume {
			return fmt.Errorf("node %q runs an older orch, which can't load a dump into a volume with another name: "+
				"`orch upgrade` upgrades it", o.Run.NodeName)
		}
		o.LoaderVolume = intoName
	}
	// Backup.Root has the owner of the folder that was backed up. The service of another volume may run as another
	// user, so that volume's declared owner applies. If it declares none, Owner fails, and the backup's owner stays.
	if loader.Volume != o.Run.Subject && o.Run.Backup.Root != nil {
		if uid, gid, err := api.Owner(loader.Declared.GetOwner()); err == nil {
			o.Run = proto.CloneOf(o.Run)
			o.Run.Backup.Root.Uid, o.Run.Backup.Root.Gid = uint32(uid), uint32(gid)
		}
	}
	keepPasswords := intoStack != fromStack // another stack has its own secrets
	o.Load = currentPreset(loader.Command, presetOptions{keepPasswords: keepPasswords})
	o.Loader, err = b.scratchTask(loader.Service, loader.Names)
	return err
}

// scratchTask returns the assignment for an isolated copy of a service's task. It has no networks and no sidecars, and
// the addresses of all services are replaced with its own loopback address.
func (b builder) scratchTask(svc *api.Service, names api.TaskNames) (*api.Assignment, error) {
	names.Service = svc.Name // the job gets the loader's values for all other placeholders
	task := proto.CloneOf(svc.Spec.Task)
	as := &api.Assignment{Stack: svc.Stack, Service: svc.Name, Version: svc.Version, Mode: svc.Spec.Mode}
	if len(task.Sidecars) == 0 { // otherwise a sidecar, which is left out, may be what listens on the ports
		as.Ports = svc.Spec.Ports
	}
	task.Networks, task.Sidecars = nil, nil
	for name, text := range task.Env {
		task.Env[name] = withOwnAddresses(text)
	}
	for _, words := range [][]string{task.Entrypoint, task.Command} {
		for i := range words {
			words[i] = withOwnAddresses(words[i])
		}
	}
	as.Spec = names.FillSpec(task)
	if err := b.addScratchFiles(as, svc, task, names); err != nil {
		return nil, err
	}
	release := b.view.Release(svc.Stack, svc.Release).GetSpec()
	for _, m := range task.Mounts {
		if declared := spec.DeclaredVolume(release, m.Source); m.Type == api.MountVolume && declared != nil {
			as.Volumes = append(as.Volumes, &api.VolumeSpec{Name: names.Fill(m.Source), Owner: declared.Owner})
		}
	}
	return as, nil
}

// addScratchFiles gives a scratch task its secrets and configs, and fails if one of them is gone.
func (b builder) addScratchFiles(as *api.Assignment, svc *api.Service, task *api.TaskSpec, names api.TaskNames) error {
	values := b.addFilesAndRights(as, svc, names, as.Spec.Command)
	as.SecretValues = map[string]string{} // it gets all values, because older agents only conceal those in this map
	for _, ref := range task.Secrets {
		value, ok := values[ref.Name]
		if !ok {
			return fmt.Errorf("the value of secret %q of service %s is gone: see `orch secret ls`, and deploy "+
				"the stack again", ref.Name, svc.Id)
		}
		if utf8.ValidString(value) { // protobuf refuses other strings
			as.SecretValues[ref.Name] = value
		}
	}
	configs := 0
	for _, f := range as.Files {
		if !f.Secret {
			f.Content = []byte(withOwnAddresses(string(f.Content)))
			configs++
		}
	}
	if configs < len(task.Configs) { // addFilesAndRights leaves out those that it can't find
		return fmt.Errorf("a config of service %s is gone: deploy the stack again", svc.Id)
	}
	return nil
}

// withOwnAddresses returns text with the task's loopback address in place of the addresses of all services.
func withOwnAddresses(text string) string {
	return api.ResolveUrls(text, func(u api.Url) string {
		if u.Scheme == "host" { // the placeholder stands for a host name alone
			return "127.0.0.1"
		}
		return fmt.Sprintf("%s://127.0.0.1:%d", u.Scheme, u.Port)
	})
}
