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
	spec := proto.CloneOf(as.Spec)
	spec.Networks, spec.HostPorts, spec.Dns, spec.DnsSearch, spec.Sidecars = nil, nil, nil, nil, nil
	spec.Pid, spec.Ipc, spec.Devices, spec.Liveness, spec.Roles, spec.Mounts = "", "", nil, nil, nil, nil
	spec.Log = nil // its output is for errors, and not for the service's log collector
	if spec.Env == nil {
		spec.Env = map[string]string{}
	}
	// It has no labels of its service either, by which other programs would discover it.
	t := &task.Task{
		ID: s.taskID(), Cluster: s.r.cfg.Cluster, Stack: as.Stack, Service: as.Service, Version: as.Version,
		Job: as.Mode == api.ModeJob, Spec: spec, Files: as.Files, SecretEnv: as.SecretEnv, Secrets: as.SecretValues,
		Claims: map[string]task.Claim{}, ImageRights: as.ImageRights,
	}
	isDocker := spec.Runtime == api.RuntimeDocker
	if isDocker {
		t.Networks = []*api.TaskNetwork{{Spec: &api.NetworkSpec{Name: "none", External: true}}}
		if spec.ExtraHosts = nil; spec.Hostname != "" {
			spec.ExtraHosts = map[string]string{spec.Hostname: "127.0.0.1"}
		}
	}
	folders := map[string]string{data.Volume: data.Folder}
	for i, m := range as.Spec.Mounts {
		m = proto.CloneOf(m)
		var err error
		switch spare := filepath.Join(s.temporary(), strconv.Itoa(i)); {
		case m.Type == api.MountBind:
			if m.Source, err = replaceBind(m, spare); m.Source == "" && err == nil {
				continue
			}
		case m.Type != api.MountVolume:
		case m.Source == data.Volume:
			m.ReadOnly, spec.Env[task.DataVariable] = false, data.Folder
			if isDocker {
				spec.Env[task.DataVariable] = m.Target
			}
		case folders[m.Source] == "":
			folders[m.Source], err = spare, makeFolder(spare, ownerOf(as, m.Source))
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("cannot replace the mount at %q: %w", m.Target, err)
		case m.Type != api.MountVolume:
		case isDocker:
			m.Type, m.Source = api.MountBind, folders[m.Source]
		case t.Claims[m.Source].Folder == "": // it stays a volume, for the variable with its path
			t.Claims[m.Source] = task.Claim{Folder: folders[m.Source]}
			t.Volumes = append(t.Volumes, &api.VolumeSpec{Name: m.Source})
		}
		spec.Mounts = append(spec.Mounts, m)
	}
	if spec.Env[task.DataVariable] == "" {
		return nil, fmt.Errorf("it doesn't mount volume %q", data.Volume)
	}
	return t, t.CheckSecrets()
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

// replaceBind returns the source for a bind, which it may create at spare, or "" if the task has to do without. A
// writable file is copied, as it is mostly a configuration. Sockets and devices lead elsewhere, even if read-only.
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
