package process

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// mount adds the task's mounts to l, and the paths of its volumes to env.
func (r *Runtime) mount(t *task.Task, l *launch, env map[string]string) error {
	volumes := map[string]*api.VolumeSpec{}
	for _, v := range t.Volumes {
		volumes[v.Name] = v
	}
	for _, m := range t.Spec.Mounts {
		b := bind{Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly, Size: m.Size}
		variable := "ORCH_MOUNT_" + api.EnvName(cmp.Or(m.Alias, m.Source))
		switch m.Type {
		case api.MountVolume:
			v := volumes[m.Source]
			if v == nil {
				return fmt.Errorf("mount at %q names volume %q, which the task doesn't have", m.Target, m.Source)
			}
			hasDriver := v.Driver != "" && v.Driver != "local"
			if v.External || hasDriver || len(v.Options) > 0 {
				return fmt.Errorf("volume %q: external volumes, drivers and options need runtime docker", v.Name)
			}
			path, err := r.ensureVolume(t, v, l)
			if err != nil {
				return err
			}
			b.Source = path
			env[variable] = path
		case api.MountTmpfs:
			b.Source = ""
			b.Mode = m.Mode
			b.UID, b.GID = m.Uid, m.Gid
			b.Flags = m.Flags
		case api.MountBind: // Source is the path on the host
			if _, err := os.Stat(m.Source); m.Create && os.IsNotExist(err) && os.Geteuid() == 0 {
				if err := os.MkdirAll(m.Source, 0o755); err != nil {
					return fmt.Errorf("cannot create the folder to mount at %q: %w", m.Target, err)
				}
			}
		}
		if os.Geteuid() == 0 {
			l.Mounts = append(l.Mounts, b)
			continue
		}
		if m.Type != api.MountVolume {
			return fmt.Errorf("cannot mount %q: mounts need root for processes", m.Target)
		}
		usesDataVariable := task.IsScratch(t.ID) && mentions(t.Spec, task.DataVariable)
		if !mentions(t.Spec, variable) && !usesDataVariable {
			return fmt.Errorf("cannot mount %q: mounts need root for processes; "+
				"without it the command must find the folder by $%s", m.Target, variable)
		}
	}
	return nil
}

// mentions reports whether a task's command or environment refers to a variable.
// Without root, tasks must find their volumes and files that way, as those can't be at
// their declared paths.
func mentions(s *api.TaskSpec, variable string) bool {
	in := func(text string) bool { return strings.Contains(text, variable) }
	return slices.ContainsFunc(s.Entrypoint, in) || slices.ContainsFunc(s.Command, in) ||
		slices.ContainsFunc(slices.Collect(maps.Values(s.Env)), in)
}

// writeFiles writes the task's files and returns their paths. As l is written to a disk, what contains secrets goes to
// further files: variables to l.SecretEnv, and l.Argv to l.SecretArgv.
func (r *Runtime) writeFiles(t *task.Task, l *launch) ([]string, error) {
	hasSecretEnv := len(t.SecretEnv) > 0
	hasSecretArgv := len(t.Secrets) > 0
	files := slices.Clip(t.Files)
	if hasSecretEnv {
		var env []string
		for _, k := range t.SecretEnv {
			env = append(env, k+"="+t.Spec.Env[k])
		}
		files = append(files, secretListFile("environment", env))
	}
	if hasSecretArgv {
		files = append(files, secretListFile("command", l.Argv))
		l.Argv = nil
	}
	paths, err := r.files.Write(t.ID, l.UID, l.GID, files)
	if err != nil {
		return nil, err
	}
	if hasSecretEnv {
		l.SecretEnv = paths[len(t.Files)]
	}
	if hasSecretArgv {
		l.SecretArgv = paths[len(paths)-1]
	}
	return paths, nil
}

// secretListFile returns a file for readSecrets.
func secretListFile(name string, list []string) *api.TaskFile {
	text, _ := json.Marshal(list) // strings can always be encoded
	return &api.TaskFile{Name: name, Content: text, Secret: true}
}

// placeFiles adds the task's files, which are at paths, to l and env.
func placeFiles(t *task.Task, l *launch, env map[string]string, paths []string) error {
	mounts := taskfiles.Mounts(t.Files, paths)
	for _, m := range mounts {
		f, target := m.File, m.Target
		kind, name := "CONFIG", f.Name
		if f.Secret {
			kind = "SECRET"
		} else if f.Folder != "" { // its variable has the name of the config
			name = strings.TrimSuffix(name, strings.TrimPrefix(f.Path, f.Folder))
		}
		variable := "ORCH_" + kind + "_" + api.EnvName(name)
		env[variable] = m.Source
		if os.Geteuid() == 0 {
			l.Mounts = append(l.Mounts, bind{Source: m.Source, Target: target, ReadOnly: !f.Writable})
			continue
		}
		if target == taskfiles.DefaultPath(f) || mentions(t.Spec, variable) {
			continue // the task doesn't need it at target, as the variable has its path
		}
		if !strings.HasPrefix(target, l.Dir+"/") {
			return fmt.Errorf("cannot put %q at %q: that needs root for processes; "+
				"without it use a path under the working folder, or $%s", name, target, variable)
		}
		if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
			return err
		}
		if at, err := os.Readlink(target); err != nil || at != m.Source {
			if err := os.Symlink(m.Source, target); err != nil {
				return err
			}
		}
		l.Links = append(l.Links, target)
	}
	if os.Geteuid() != 0 {
		return nil
	}
	return taskfiles.AddMountPoints(mounts, t.Spec.Mounts)
}
