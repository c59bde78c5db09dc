package builtins

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// task returns the spec of the service's tasks.
func (c *call) task() *api.TaskSpec {
	t := &api.TaskSpec{
		Runtime: c.str("runtime"), Pull: c.str("pull"),
		Entrypoint: c.strings("entrypoint"), Command: c.strings("command"), Env: c.dict("env"),
		User: c.user(), Workdir: c.str("workdir"), Hostname: c.str("hostname"),
		Resources: specOf[*api.Resources](c, "resources"),
		StopGrace: c.duration("stop_grace"),
		Init:      c.bool("init"), Tty: c.bool("tty"), ReadOnly: c.bool("read_only"), Privileged: c.bool("privileged"),
		CapAdd: c.strings("cap_add"), CapDrop: c.strings("cap_drop"), SecurityOpt: c.strings("security_opt"),
		Devices: c.strings("devices"), Gpus: c.str("gpus"), ShmSize: get[int64](c, "shm_size"),
		ExtraHosts: c.dict("extra_hosts"), GroupAdd: c.strings("group_add"), Pid: c.str("pid"), Ipc: c.str("ipc"),
		Dns: c.strings("dns"), DnsSearch: c.strings("dns_search"), Stdin: c.bool("stdin"),
		Sysctls: c.dict("sysctls"), Ulimits: c.dict("ulimits"), Log: get[*api.LogPolicy](c, "log"),
	}
	t.Image, t.Build = c.taskImage()
	t.KeepImageVolumes = c.bool("keep_image_volumes")
	if t.Runtime == "" {
		t.Runtime = api.RuntimeProcess
		if t.Image != "" {
			t.Runtime = api.RuntimeDocker
		}
	}
	t.StopSignal = stopSignal(c.str("stop_signal"), t.Runtime)
	for _, v := range c.valuesOf("networks") {
		t.Networks = append(t.Networks, v.name)
	}
	c.addMountsAndFiles(t)
	for _, arg := range append(t.Command, t.Entrypoint...) {
		if len(api.Urls(arg)) > 0 {
			c.errorf("command", "url() and .host work in env and in configs, not in command: pass them through env")
			break
		}
	}
	return t
}

// addMountsAndFiles gives a task its mounts, secrets and configs, and reports paths that are used twice.
func (c *call) addMountsAndFiles(t *api.TaskSpec) {
	targets := map[string]bool{}
	claimPath := func(arg, path string) {
		path = strings.TrimSuffix(path, "/")
		if targets[path] && path != "" {
			c.errorf(arg, "two things are mounted at %s", path)
		}
		targets[path] = true
	}
	for _, v := range c.valuesOf("mounts") {
		m := v.spec.(*api.Mount)
		claimPath("mounts", m.Target)
		t.Mounts = append(t.Mounts, m)
	}
	for _, v := range c.valuesOf("secrets") {
		r := v.spec.(*content).ref
		claimPath("secrets", r.Path)
		t.Secrets = append(t.Secrets, r)
	}
	for _, v := range c.valuesOf("configs") {
		for i, file := range configFiles(v) {
			r := file.spec.(*content).ref
			if i == 0 && r.Folder != "" { // all files of a whole folder share one mount
				claimPath("configs", r.Folder)
			}
			if r.Folder == "" && (r.IsLink || r.IsFolder) {
				c.errorf("configs", "config %q is a link or a subfolder, which needs whole = True", r.Name)
			}
			if r.Path == r.Folder {
				continue // the entry "." of a whole folder is the mount itself
			}
			if r.Folder == "" { // a mount may cover a file of a whole folder
				claimPath("configs", r.Path)
			}
			t.Configs = append(t.Configs, r)
		}
	}
}

// disableReloads makes a change of some files replace the tasks that have them. Other services may share the FileRefs.
func disableReloads(files []*api.FileRef, which func(*api.FileRef) bool) {
	for i, f := range files {
		if f.OnChange != "" && which(f) {
			files[i] = proto.CloneOf(f)
			files[i].OnChange = ""
		}
	}
}

// stopSignal returns a playbook's stop_signal, which may be "", as a specification has it. Stored specifications have
// SIGTERM for the default, and another value would restart every service. So that value stands for the image's signal,
// and an explicit SIGTERM for a container has a value of its own.
func stopSignal(given, runtime string) string {
	if given == "SIGTERM" && runtime == api.RuntimeDocker {
		return api.StopByTerm
	}
	return cmp.Or(given, api.StopByImage)
}

// addValueSecrets gives a task the secrets whose values are in its texts. A new value replaces the task even with
// on_change, because reloading the secret's file would leave the old value in those texts.
func (c *call) addValueSecrets(t *api.TaskSpec) {
	for _, name := range c.secretsInTexts(t) {
		if !slices.ContainsFunc(t.Secrets, func(r *api.FileRef) bool { return r.Name == name }) {
			t.Secrets = append(t.Secrets, &api.FileRef{Name: name, ValueOnly: true})
		}
		disableReloads(t.Secrets, func(r *api.FileRef) bool { return r.Name == name })
	}
}

// secretsInTexts returns the names of the secrets whose values are in env, commands, sidecars or configs, sorted.
func (c *call) secretsInTexts(t *api.TaskSpec) []string {
	names := api.CommandSecrets(t)
	for _, text := range t.Env {
		names = append(names, api.SecretsIn(text)...)
	}
	for _, v := range c.valuesOf("configs") {
		for _, file := range configFiles(v) {
			names = append(names, api.SecretsIn(string(file.config().Content))...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// valuesOf returns the values given for a list parameter.
func (c *call) valuesOf(name string) []*Value {
	return listAs[*Value](c.values[c.indexOf(name)])
}

// dockerOnly are the parameters that don't apply to processes.
var dockerOnly = []string{
	"hostname", "init", "cap_add", "cap_drop", "devices", "gpus", "privileged", "sysctls", "ulimits",
	"security_opt", "shm_size", "read_only", "tty", "log", "extra_hosts", "group_add", "pid", "ipc",
	"dns", "dns_search",
}

// applyRuntimeRules checks the task against the rules of its runtime, and completes it.
func (c *call) applyRuntimeRules(s *api.ServiceSpec) {
	t := s.Task
	if s.Mode == api.ModeJob {
		everyFile := func(*api.FileRef) bool { return true }
		disableReloads(t.Secrets, everyFile)
		disableReloads(t.Configs, everyFile)
	}
	if t.Runtime == api.RuntimeDocker {
		if t.Image == "" && !c.bad {
			c.errorf("", "runtime \"docker\" needs an image")
		}
		if len(t.Networks) == 0 {
			t.Networks = []string{"default"}
		}
		return
	}
	if len(t.Command)+len(t.Entrypoint) == 0 && !c.bad {
		what := "needs an image, or a command to run as a process"
		if c.has("runtime") {
			what = `runtime "process" needs a command`
		}
		c.errorf("", "%s", what)
	}
	for _, name := range dockerOnly {
		value := c.values[c.indexOf(name)]
		if c.has(name) && value != nil && value != false { // [], {} and False ask for nothing
			c.errorf(name, "%s works with runtime \"docker\" only", name)
		}
	}
	for _, m := range t.Mounts {
		if m.Type == api.MountTmpfs {
			c.errorf("mounts", "tmpfs works with runtime \"docker\" only")
		}
	}
	// These are ignored rather than refused, so that one declaration works with both runtimes.
	t.Image = ""
	t.Build = nil
	t.Networks = nil
	t.Pull = ""
	t.KeepImageVolumes = false
}
