package dispatch

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// addScratchTasks fills in the loader and the job of an order, if its run needs them. They are made of the services as
// they are now, of the stack that the backup is from. The agent isolates them.
func (a assigner) addScratchTasks(o *api.BackupOrder) error {
	run := o.Run
	if !state.RunsTasks(run) {
		return nil
	}
	stack, volume, _ := strings.Cut(run.Subject, "/")
	// What the stack declares now comes first, so that a command or a service can be corrected.
	declared, names := a.declaredBackup(run)
	name := cmp.Or(declared.GetService(), run.Spec.GetService(), run.Backup.GetSpec().GetService())
	svc := a.view.Service(stack + "/" + name)
	isData := func(m *api.Mount) bool { return m.Type == api.MountVolume && names.Fill(m.Source) == volume }
	names.Service = name
	i := slices.IndexFunc(svc.GetSpec().GetTask().GetMounts(), isData)
	if i < 0 || svc.Removed {
		return fmt.Errorf("backup %s needs the service %q that mounts volume %s, and stack %s has none: deploy a "+
			"playbook with it, then try again", run.Backup.ShortID(), name, volume, stack)
	}
	var err error
	if was := run.Backup.GetSpec(); was.GetConsistency() == api.ConsistencyDump {
		if o.Load = was.Restore; declared.GetConsistency() == api.ConsistencyDump {
			o.Load = declared.Restore
		}
		o.Load = currentPreset(o.Load)
		if o.Loader, err = a.scratchTask(svc, names); err != nil {
			return err
		}
	}
	if run.Kind != api.RunVerify || run.Spec.GetVerify() == "" {
		return nil
	}
	job := a.view.Service(stack + "/" + run.Spec.Verify)
	if job.GetSpec().GetMode() != api.ModeJob || job.Removed {
		return fmt.Errorf("stack %s no longer has the job %q: `orch backup verify %s` uses the one that it has now",
			stack, run.Spec.Verify, run.Subject)
	}
	if o.Job, err = a.scratchTask(job, names); err != nil {
		return err
	}
	data := &api.Mount{Type: api.MountVolume, Source: volume, Target: svc.Spec.Task.Mounts[i].Target}
	isCovered := func(m *api.Mount) bool { return m.Target == data.Target }
	o.Job.Spec.Mounts = append(slices.DeleteFunc(o.Job.Spec.Mounts, isCovered), data)
	o.Job.Volumes, o.JobTimeout = append(o.Job.Volumes, &api.VolumeSpec{Name: volume}), job.Spec.Job.GetTimeout()
	return nil
}

// declaredBackup returns how the stack backs up the volume of a run now, or nil; and the values of the placeholders for
// the tasks that the backup is from, as a volume's name may have some.
func (a assigner) declaredBackup(run *api.BackupRun) (*api.BackupSpec, api.TaskNames) {
	stack, volume, _ := strings.Cut(run.Subject, "/")
	node := a.view.NodeNamed(run.Backup.NodeName)
	names := api.TaskNames{
		Node: run.Backup.NodeName, Stack: stack, ID: run.Subject + "#" + run.Id,
		Label: func(name string) string { return node.GetLabels()[name] },
	}
	release := a.view.Release(stack, a.view.Stack(stack).GetRelease()).GetSpec()
	for _, s := range release.GetServices() {
		for _, m := range s.Task.GetMounts() {
			declared := spec.DeclaredVolume(release, m.Source)
			if m.Type != api.MountVolume || declared == nil {
				continue
			}
			names.Service = s.Name
			for _, names.Slot = range slotsOf(run.Backup, s) {
				if names.Fill(m.Source) == volume {
					return declared.Backup, names
				}
			}
		}
	}
	return nil, names
}

// slotsOf returns the values of the placeholder for the slot that a backup may be from, the most likely one first.
func slotsOf(b *api.Backup, s *api.ServiceSpec) (all []string) {
	if s.Mode == api.ModeGlobal {
		return []string{b.NodeName}
	}
	if _, slot, ok := strings.Cut(b.Copy, "."); ok {
		all = append(all, slot)
	}
	for i := range max(1, int(s.Replicas)) {
		all = append(all, strconv.Itoa(i+1))
	}
	return all
}

// scratchTask returns the assignment for a service's task without networks, in which all addresses are its own.
func (a assigner) scratchTask(svc *api.Service, names api.TaskNames) (*api.Assignment, error) {
	names.Service = svc.Name
	task := proto.CloneOf(svc.Spec.Task)
	as := &api.Assignment{Stack: svc.Stack, Service: svc.Name, Version: svc.Version, Mode: svc.Spec.Mode}
	if len(task.Sidecars) == 0 { // else they may be what listens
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
	values := a.provide(as, svc, names, as.Spec.Command)
	as.SecretValues = map[string]string{} // all of them, so that errors can conceal them in the task's output
	for _, ref := range task.Secrets {
		value, ok := values[ref.Name]
		if !ok {
			return nil, fmt.Errorf("the value of secret %q of service %s is gone: see `orch secret ls`, and deploy "+
				"the stack again", ref.Name, svc.Id)
		}
		if utf8.ValidString(value) { // other text couldn't be sent
			as.SecretValues[ref.Name] = value
		}
	}
	release := a.view.Release(svc.Stack, svc.Release).GetSpec()
	for _, m := range task.Mounts {
		if declared := spec.DeclaredVolume(release, m.Source); m.Type == api.MountVolume && declared != nil {
			as.Volumes = append(as.Volumes, &api.VolumeSpec{Name: names.Fill(m.Source), Owner: declared.Owner})
		}
	}
	configs := 0
	for _, f := range as.Files {
		if !f.Secret {
			f.Content, configs = []byte(withOwnAddresses(string(f.Content))), configs+1
		}
	}
	if configs < len(task.Configs) {
		return nil, fmt.Errorf("a config of service %s is gone: deploy the stack again", svc.Id)
	}
	return as, nil
}

// withOwnAddresses returns text with the task's loopback address for those of all services.
func withOwnAddresses(text string) string {
	return api.ResolveUrls(text, func(u api.Url) string {
		if u.Scheme == "host" {
			return "127.0.0.1"
		}
		return fmt.Sprintf("%s://127.0.0.1:%d", u.Scheme, u.Port)
	})
}
