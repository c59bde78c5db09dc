package confine

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// The first three lists come from the Baseline level of Kubernetes' Pod Security Standards:
// https://kubernetes.io/docs/concepts/security/pod-security-standards/
var (
	safeCapabilities = []string{
		"AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "SETFCAP",
		"SETGID", "SETPCAP", "SETUID", "SYS_CHROOT",
	}
	safeSysctls = []string{
		"kernel.shm_rmid_forced", "net.ipv4.ip_local_port_range", "net.ipv4.ip_unprivileged_port_start",
		"net.ipv4.tcp_syncookies", "net.ipv4.ping_group_range", "net.ipv4.ip_local_reserved_ports",
		"net.ipv4.tcp_keepalive_time", "net.ipv4.tcp_fin_timeout", "net.ipv4.tcp_keepalive_intvl",
		"net.ipv4.tcp_keepalive_probes",
	}
	safeSecurityOptions = []string{
		"no-new-privileges", "no-new-privileges=true", "no-new-privileges:true", "apparmor=docker-default",
		"seccomp=builtin", "label=type:container_t", "label=type:container_init_t", "label=type:container_kvm_t",
		"label=type:container_engine_t",
	}
	// The others, such as rtprio, nice and memlock, let a task take the processors or the memory of its node.
	safeUlimits    = []string{"as", "core", "cpu", "data", "fsize", "locks", "nofile", "nproc", "rss", "stack"}
	safeLogDrivers = []string{"", "json-file", "local", "none"}
	safeLogOptions = []string{
		"compress", "env", "env-regex", "labels", "labels-regex", "max-buffer-size", "max-file", "max-size", "mode",
		"tag",
	}
)

// scanTask checks a task and its sidecars.
func (f *finder) scanTask(t *api.TaskSpec) {
	if t == nil {
		return
	}
	if t.Runtime != api.RuntimeDocker && t.Runtime != "" {
		f.add(currentOrigin, "process", "runs as a process of its node")
	}
	f.scanPrivileges(t)
	for _, m := range t.Mounts {
		f.scanMount(m)
	}
	for _, name := range t.Networks {
		f.scanNetwork(spec.Find(f.stack.GetNetworks(), name))
	}
	for _, ref := range t.Secrets {
		f.scanSecret(spec.Find(f.stack.GetSecrets(), ref.Name))
	}
	for _, server := range t.Dns {
		f.add(currentOrigin, "dns:"+server, "has its node forward DNS queries to %s", server)
	}
	f.scanLog(t.Log)
	for _, side := range t.Sidecars {
		f.scanSidecar(side.Origin, side.Task)
	}
}

// scanSidecar checks the task of a sidecar. Unlike scanTask, it includes host ports and references to other stacks:
// for the main task, Reaches finds those through its service.
func (f *finder) scanSidecar(origin string, t *api.TaskSpec) {
	outer := f.origin
	f.origin = cmp.Or(origin, outer)
	f.scanTask(t)
	f.scanHostPorts(t)
	for _, name := range keys(t.GetEnv()) {
		for _, u := range api.Urls(t.Env[name]) {
			if spec.IsInOtherStack(u.Service) {
				f.addReference(currentOrigin, u.Service)
			}
		}
	}
	f.origin = outer
}

func (f *finder) scanPrivileges(t *api.TaskSpec) {
	if t.Privileged {
		f.add(currentOrigin, "privileged", "is privileged")
	}
	f.scanNamespace("pid", t.Pid)
	f.scanNamespace("ipc", t.Ipc)
	for _, name := range t.CapAdd {
		if !slices.Contains(safeCapabilities, capability(name)) {
			f.add(currentOrigin, "cap:"+name, "adds the capability %q", name)
		}
	}
	for _, device := range t.Devices {
		source := api.DeviceSource(device)
		f.add(currentOrigin, "device:"+source, "uses the node's device %q", source)
	}
	if t.Gpus != "" {
		f.add(currentOrigin, "gpu", "uses GPUs")
	}
	for _, option := range t.SecurityOpt {
		if !slices.Contains(safeSecurityOptions, option) {
			f.add(currentOrigin, "security-opt:"+option, "sets the security_opt %.80q", option)
		}
	}
	for _, name := range keys(t.Sysctls) {
		if !slices.Contains(safeSysctls, name) {
			f.add(currentOrigin, "sysctl:"+name, "sets the sysctl %q", name)
		}
	}
	for _, name := range keys(t.Ulimits) {
		if !slices.Contains(safeUlimits, name) {
			f.add(currentOrigin, "ulimit:"+name, "sets the ulimit %q", name)
		}
	}
}

func (f *finder) scanNamespace(kind, value string) {
	switch value {
	case "":
		return // the task has a namespace of its own
	case "host":
		f.add(currentOrigin, "host-"+kind, "shares the node's %s namespace", strings.ToUpper(kind))
	default: // no grant can allow this
		f.add(currentOrigin, noGrant, "joins the %s namespace %q", strings.ToUpper(kind), value)
	}
}

// scanLog checks a logging driver, which runs in Docker's daemon and connects from the node. A nil policy is safe.
func (f *finder) scanLog(l *api.LogPolicy) {
	if !slices.Contains(safeLogDrivers, l.GetDriver()) {
		f.add(l.Origin, "log-driver:"+l.Driver, "sends its output to the logging driver %q", l.Driver)
	}
	for _, key := range keys(l.GetOptions()) {
		if !slices.Contains(safeLogOptions, key) {
			f.add(l.Origin, optionGrant("log-option", key, l.Options[key]), "sets the logging option %q", key)
		}
	}
}
