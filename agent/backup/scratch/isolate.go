package scratch

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"orch/agent/task"
	"orch/engine/api"
)

// Data is the folder that a task gets instead of a volume.
type Data struct {
	Volume string // name in the stack
	Folder string
}

// isolated returns the task of an assignment, without all that connects it to its stack or its host, and with other
// folders for what it writes to.
func (s *Space) isolated(as *api.Assignment, data Data) (*task.Task, error) {
	spec := disconnected(as.Spec)
	// It has no labels of its service either, by which other programs would discover it.
	t := &task.Task{
		ID: s.taskID(), Cluster: s.r.cfg.Cluster, Stack: as.Stack, Service: as.Service, Version: as.Version,
		Job: as.Mode == api.ModeJob, Spec: spec, Files: as.Files, SecretEnv: as.SecretEnv, Secrets: as.SecretValues,
		Claims: map[string]task.Claim{}, ImageRights: as.ImageRights,
	}
	if spec.Runtime == api.RuntimeDocker {
		t.Networks = []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "none", External: true}}}
		spec.ExtraHosts = nil
		if spec.Hostname != "" { // Without a network, the container couldn't resolve its own name.
			spec.ExtraHosts = map[string]string{spec.Hostname: "127.0.0.1"}
		}
	}
	r := mountReplacer{t: t, as: as, data: data, folders: map[string]string{data.Volume: data.Folder}}
	for i, m := range as.Spec.Mounts {
		spare := filepath.Join(s.temporary(), strconv.Itoa(i))
		if err := r.add(proto.CloneOf(m), spare); err != nil {
			return nil, fmt.Errorf("cannot replace the mount at %q: %w", m.Target, err)
		}
	}
	if spec.Env[task.DataVariable] == "" {
		return nil, fmt.Errorf("it doesn't mount volume %q", data.Volume)
	}
	return t, t.CheckSecrets()
}

// disconnected returns a copy of a spec without its mounts, and without all else that reaches beyond the task.
func disconnected(original *api.TaskSpec) *api.TaskSpec {
	spec := proto.CloneOf(original)
	spec.Networks = nil
	spec.HostPorts = nil
	spec.Dns = nil
	spec.DnsSearch = nil
	spec.Sidecars = nil
	spec.Pid = ""
	spec.Ipc = ""
	spec.Devices = nil
	spec.Liveness = nil
	spec.Roles = nil
	spec.Mounts = nil
	spec.Log = nil // Its output is for errors, and not for the service's log collector.
	if spec.Env == nil {
		spec.Env = map[string]string{}
	}
	return spec
}

// mountReplacer gives a scratch task substitutes for the mounts of its assignment.
type mountReplacer struct {
	t       *task.Task
	as      *api.Assignment
	data    Data
	folders map[string]string // by volume, so that all mounts of one volume get the same folder
}

// add changes a mount into its substitute, and adds it to the task. It may create a file or a folder at spare.
func (r *mountReplacer) add(m *api.Mount, spare string) error {
	if m.Type == api.MountBind {
		source, err := replaceBind(m, spare)
		if err != nil || source == "" {
			return err
		}
		m.Source = source
	} else if m.Type == api.MountVolume {
		if err := r.replaceVolume(m, spare); err != nil {
			return err
		}
	}
	r.t.Spec.Mounts = append(r.t.Spec.Mounts, m)
	return nil
}

// replaceVolume points the mount of a volume to the data or, for any other volume, to an empty folder.
func (r *mountReplacer) replaceVolume(m *api.Mount, spare string) error {
	volume := m.Source
	isDocker := r.t.Spec.Runtime == api.RuntimeDocker
	if volume == r.data.Volume {
		m.ReadOnly = false
		r.t.Spec.Env[task.DataVariable] = r.data.Folder
		if isDocker {
			r.t.Spec.Env[task.DataVariable] = m.Target
		}
	} else if r.folders[volume] == "" {
		if err := makeFolder(spare, ownerOf(r.as, volume)); err != nil {
			return err
		}
		r.folders[volume] = spare
	}
	if isDocker {
		m.Type = api.MountBind
		m.Source = r.folders[volume]
		return nil
	}
	// For a process it stays a volume, because the process finds the path in that volume's variable.
	if r.t.Claims[volume].Folder == "" {
		r.t.Claims[volume] = task.Claim{Folder: r.folders[volume]}
		r.t.Volumes = append(r.t.Volumes, &api.VolumeSpec{Name: volume})
	}
	return nil
}

func ownerOf(as *api.Assignment, volume string) string {
	if i := slices.IndexFunc(as.Volumes, func(v *api.VolumeSpec) bool { return v.Name == volume }); i >= 0 {
		return as.Volumes[i].Owner
	}
	return ""
}

// makeFolder creates a folder for its declared owner or, without one, for any user.
func makeFolder(path, owner string) error {
	if err := os.MkdirAll(path, 0o711); err != nil {
		return err
	}
	if owner == "" {
		return os.Chmod(path, 0o777)
	}
	uid, gid, err := api.Owner(owner)
	if err != nil {
		return err
	}
	return os.Chown(path, uid, gid)
}

// replaceBind returns the source for a bind, which it may create at spare, or "" if the mount is left out. The task
// must not change the host's files. So a writable folder becomes an empty one, and a writable file is copied, as it is
// usually a configuration. Sockets and devices are left out, because even read-only ones would break the isolation.
func replaceBind(m *api.Mount, spare string) (string, error) {
	info, err := os.Stat(m.Source)
	switch {
	case err == nil && !info.IsDir() && !info.Mode().IsRegular():
		return "", nil
	case m.ReadOnly && (err == nil || !m.Create):
		return m.Source, nil // the runtime reports if it is missing
	case err != nil || info.IsDir():
		return spare, makeFolder(spare, "")
	}
	if err := os.MkdirAll(filepath.Dir(spare), 0o711); err != nil {
		return "", err
	}
	return spare, copyFile(m.Source, spare)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	defer out.Close()
	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	return out.Chmod(0o666)
}
