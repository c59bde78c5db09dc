package process

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// check returns an error for each setting that only containers support.
func check(s *api.TaskSpec) error {
	var all []error
	for _, o := range []struct {
		name string
		set  bool
	}{
		{"image", s.Image != ""}, {"hostname", s.Hostname != ""}, {"cap_add", len(s.CapAdd) > 0},
		{"cap_drop", len(s.CapDrop) > 0}, {"devices", len(s.Devices) > 0}, {"gpus", s.Gpus != ""},
		{"privileged", s.Privileged}, {"sysctls", len(s.Sysctls) > 0}, {"ulimits", len(s.Ulimits) > 0},
		{"security_opt", len(s.SecurityOpt) > 0}, {"shm_size", s.ShmSize != 0}, {"read_only", s.ReadOnly},
		{"extra_hosts", len(s.ExtraHosts) > 0}, {"group_add", len(s.GroupAdd) > 0}, {"pid", s.Pid != ""},
		{"dns", len(s.Dns) > 0}, {"dns_search", len(s.DnsSearch) > 0},
		{"ipc", s.Ipc != ""}, {"tty", s.Tty}, {"log options", len(s.GetLog().GetOptions()) > 0},
		{"log driver " + s.GetLog().GetDriver(), s.GetLog().GetDriver() != "" && s.GetLog().GetDriver() != "json-file"},
	} {
		if o.set {
			all = append(all, fmt.Errorf("runtime process does not support %s: use runtime docker", o.name))
		}
	}
	for _, p := range s.HostPorts {
		if p.Port != p.Target {
			all = append(all, fmt.Errorf("runtime process can't map port %d to %d: "+
				"the process listens on the host itself", p.Port, p.Target))
		}
	}
	if len(s.Entrypoint)+len(s.Command) == 0 {
		all = append(all, errors.New("a task on runtime process needs a command"))
	}
	return errors.Join(all...)
}

// plan returns how to run t on this host, after creating the folders, volumes and
// files that it needs.
func (r *Runtime) plan(t *task.Task, dir string) (*launch, error) {
	s := t.Spec
	if err := check(s); err != nil {
		return nil, err
	}
	l := &launch{
		TaskID: t.ID, Version: t.Version, Argv: append(append([]string{}, s.Entrypoint...), s.Command...),
		Dir: s.Workdir, Grace: 10 * time.Second, StopSignal: int(unix.SIGTERM), Stdin: s.Stdin,
		Cgroup: limits{Name: taskfiles.FolderName(r.cfg.Cluster + " " + t.ID)},
	}
	if t.Console {
		l.Argv, l.Stdin = waitForever, true
	}
	if res := s.Resources; res != nil {
		l.Cgroup.CPU, l.Cgroup.Memory, l.Cgroup.Pids = res.CpusLimitMilli, res.MemoryLimit, res.Pids
	}
	if s.StopGrace != nil {
		l.Grace = s.StopGrace.AsDuration()
	}
	if s.StopSignal != "" {
		sig, err := parseSignal(s.StopSignal)
		if err != nil {
			return nil, err
		}
		l.StopSignal = int(sig)
	}
	home, err := l.setUser(s.User)
	if err != nil {
		return nil, err
	}
	var own []string // the task's folders in r.cfg.Dir
	if l.Dir == "" {
		l.Dir = filepath.Join(dir, "work")
		own = append(own, l.Dir)
		if err := os.MkdirAll(l.Dir, 0o700); err != nil {
			return nil, err
		}
		if err := l.chown(l.Dir); err != nil {
			return nil, err
		}
	}
	env := map[string]string{
		"PATH": cmp.Or(os.Getenv("PATH"), defaultPath), "HOME": home, "ORCH_TASK": r.mark(t.ID),
	}
	if err := r.mount(t, l, env); err != nil {
		return nil, err
	}
	for i, m := range l.Mounts { // these are those of the spec so far, in its order
		if s.Mounts[i].Type == api.MountVolume && !m.ReadOnly {
			own = append(own, m.Source)
		}
	}
	l.Passage = l.findPassage(r.cfg.Dir, own)
	files, err := r.writeFiles(t, l)
	if err != nil {
		return nil, err
	}
	if err := placeFiles(t, l, env, files); err != nil {
		return nil, err
	}
	if task.IsScratch(t.ID) {
		l.Isolation = newIsolation(t, own, files)
	}
	for k, v := range s.Env {
		if env[k] = v; slices.Contains(t.SecretEnv, k) {
			delete(env, k) // it is in l.SecretEnv
		}
	}
	for k, v := range env {
		l.Env = append(l.Env, k+"="+v)
	}
	return l, nil
}

// defaultPath is the tasks' PATH if orch itself was started without one.
const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// mark returns the value of ORCH_TASK in a task's environment, which identifies the
// task's processes.
func (r *Runtime) mark(id string) string { return r.cfg.Cluster + " " + id }

func parseSignal(text string) (unix.Signal, error) {
	if n, err := strconv.Atoi(text); err == nil && n > 0 && n < 65 {
		return unix.Signal(n), nil
	}
	name := strings.ToUpper(text)
	if !strings.HasPrefix(name, "SIG") {
		name = "SIG" + name
	}
	if sig := unix.SignalNum(name); sig != 0 {
		return sig, nil
	}
	return 0, fmt.Errorf("unknown signal %q", text)
}

// setUser resolves "user[:group]", names or numbers, and returns the home folder.
func (l *launch) setUser(name string) (home string, err error) {
	l.UID, l.GID = os.Geteuid(), os.Getegid()
	if name == "" {
		home, _ = os.UserHomeDir()
		return home, nil
	}
	u, g, _ := strings.Cut(name, ":")
	found, err := user.Lookup(u)
	if err != nil {
		found, err = user.LookupId(u)
	}
	home = "/"
	if err == nil {
		home = found.HomeDir
		l.UID, _ = strconv.Atoi(found.Uid)
		l.GID, _ = strconv.Atoi(found.Gid)
		groups, _ := found.GroupIds()
		for _, id := range groups {
			if n, err := strconv.ParseUint(id, 10, 32); err == nil {
				l.Groups = append(l.Groups, uint32(n))
			}
		}
	} else if l.UID, err = strconv.Atoi(u); err != nil {
		return "", fmt.Errorf("this host has no user %q", u)
	} else {
		l.GID = 0
	}
	if g != "" {
		if found, err := user.LookupGroup(g); err == nil {
			g = found.Gid
		}
		if l.GID, err = strconv.Atoi(g); err != nil {
			return "", fmt.Errorf("this host has no group %q", g)
		}
	}
	l.SwitchUser = l.UID != os.Geteuid() || l.GID != os.Getegid()
	if l.SwitchUser && os.Geteuid() != 0 {
		return "", fmt.Errorf("cannot run as user %q: only root can run a process as another user", name)
	}
	return home, nil
}

func (l *launch) chown(path string) error {
	if !l.SwitchUser {
		return nil
	}
	return os.Chown(path, l.UID, l.GID)
}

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
			if v.External || v.Driver != "" && v.Driver != "local" || len(v.Options) > 0 {
				return fmt.Errorf("volume %q: external volumes, drivers and options need runtime docker", v.Name)
			}
			path, err := r.ensureVolume(t, v, l)
			if err != nil {
				return err
			}
			b.Source = path
			env[variable] = path
		case api.MountTmpfs:
			b.Source, b.Mode, b.UID, b.GID, b.Flags = "", m.Mode, m.Uid, m.Gid, m.Flags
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
		if !mentions(t.Spec, variable) && !(task.IsScratch(t.ID) && mentions(t.Spec, task.DataVariable)) {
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
	files, targets := slices.Clip(t.Files), []*string(nil)
	add := func(name string, list []string, path *string) {
		text, _ := json.Marshal(list) // strings can always be encoded
		files, targets = append(files, &api.TaskFile{Name: name, Content: text, Secret: true}), append(targets, path)
	}
	if len(t.SecretEnv) > 0 {
		var env []string
		for _, k := range t.SecretEnv {
			env = append(env, k+"="+t.Spec.Env[k])
		}
		add("environment", env, &l.SecretEnv)
	}
	if len(t.Secrets) > 0 {
		add("command", l.Argv, &l.SecretArgv)
		l.Argv = nil
	}
	paths, err := r.files.Write(t.ID, l.UID, l.GID, files)
	if err != nil {
		return nil, err
	}
	for i, path := range targets {
		*path = paths[len(t.Files)+i]
	}
	return paths, nil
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
		env["ORCH_"+kind+"_"+api.EnvName(name)] = m.Source
		if os.Geteuid() == 0 {
			l.Mounts = append(l.Mounts, bind{Source: m.Source, Target: target, ReadOnly: !f.Writable})
			continue
		}
		if target == taskfiles.DefaultPath(f) || mentions(t.Spec, "ORCH_"+kind+"_"+api.EnvName(name)) {
			continue // the task doesn't need it at target, as the variable has its path
		}
		if !strings.HasPrefix(target, l.Dir+"/") {
			return fmt.Errorf("cannot put %q at %q: that needs root for processes; "+
				"without it use a path under the working folder, or $ORCH_%s_%s",
				name, target, kind, api.EnvName(name))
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
