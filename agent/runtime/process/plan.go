package process

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"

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
	l, err := r.newLaunch(t)
	if err != nil {
		return nil, err
	}
	home, err := l.setUser(s.User)
	if err != nil {
		return nil, err
	}
	var own []string // the task's folders in r.cfg.Dir
	if l.Dir == "" {
		l.Dir = workPath(dir)
		own = append(own, l.Dir)
		if err := os.MkdirAll(l.Dir, 0o700); err != nil {
			return nil, err
		}
		if err := l.chown(l.Dir); err != nil {
			return nil, err
		}
	}
	l.chooseMarkVariable(s.Env)
	env := map[string]string{
		"PATH": cmp.Or(os.Getenv("PATH"), defaultPath), "HOME": home, l.markVariable(): r.mark(t.ID),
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
		if slices.Contains(t.SecretEnv, k) {
			delete(env, k) // it is in l.SecretEnv, and replaces a default such as HOME
		} else {
			env[k] = v
		}
	}
	for k, v := range env {
		l.Env = append(l.Env, k+"="+v)
	}
	return l, nil
}

// newLaunch returns the settings that follow from a task alone, without a look at this host.
func (r *Runtime) newLaunch(t *task.Task) (*launch, error) {
	s := t.Spec
	l := &launch{
		TaskID: t.ID, Version: t.Version, Argv: slices.Concat(s.Entrypoint, s.Command),
		Dir: s.Workdir, Grace: task.StopGrace(s), StopSignal: int(unix.SIGTERM), Stdin: s.Stdin,
		Cgroup: limits{Name: taskfiles.FolderName(r.cfg.Cluster + " " + t.ID)},
	}
	if t.Console {
		l.Argv = waitForever
		l.Stdin = true
	}
	if res := s.Resources; res != nil {
		l.Cgroup.CPU = res.CpusLimitMilli
		l.Cgroup.Memory = res.MemoryLimit
		l.Cgroup.Pids = res.Pids
	}
	if s.StopSignal != "" {
		sig, err := parseSignal(s.StopSignal)
		if err != nil {
			return nil, err
		}
		l.StopSignal = int(sig)
	}
	return l, nil
}

// defaultPath is the tasks' PATH if orch itself was started without one.
const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// mark returns the value of markVariable in a task's environment, which identifies the
// task's processes.
func (r *Runtime) mark(id string) string { return r.cfg.Cluster + " " + id }

func parseSignal(text string) (unix.Signal, error) {
	const maxSignal = 64 // SIGRTMAX
	if n, err := strconv.Atoi(text); err == nil && n > 0 && n <= maxSignal {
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
	} else {
		// As in Docker, a number needs no account, and its group is root's.
		l.UID, err = strconv.Atoi(u)
		if err != nil {
			return "", fmt.Errorf("this host has no user %q", u)
		}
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
