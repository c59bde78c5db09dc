package problem

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/internal/bytesize"
)

// examineLimits adds the kernel's limits that a whole host is close to.
func examineLimits(n *api.Node, add func(Finding)) {
	for _, l := range n.Facts.GetLimits() {
		what, advice := describeHostLimit(l)
		f := subject(KindNode, n.Name).finding(CodeLimitReached, "its host uses "+status.LimitUse(l)+" "+what, advice)
		if !l.Reached {
			f.Code = CodeLimitNear
			f.Severity = Note
		}
		add(f)
	}
}

// describeHostLimit returns what a limit counts, and the next step.
func describeHostLimit(l *api.Limit) (what, advice string) {
	const persist = ", and keep that in /etc/sysctl.d"
	raise := func(setting string) string {
		return fmt.Sprintf("on its host, raise the limit with `sysctl -w %s=%d`", setting, 2*l.Max) + persist
	}
	const findThreads = "; `ps -eo nlwp,pid,comm --sort=-nlwp` shows what has the most threads"
	switch l.Resource {
	case api.LimitOpenFiles:
		return fmt.Sprintf("its %d open files", l.Max), raise("fs.file-max")
	case api.LimitProcessIDs:
		// The kernel refuses more than 4,194,304, which is the default with systemd.
		return fmt.Sprintf("its %d ids for processes and threads", l.Max),
			"on its host, raise kernel.pid_max with `sysctl`, up to 4194304" + persist + findThreads
	case api.LimitThreads:
		return fmt.Sprintf("its %d threads", l.Max), raise("kernel.threads-max") + findThreads
	case api.LimitConnections:
		// At boot, sysctl.d is applied before Docker loads the module, and the setting doesn't exist without it.
		const loadModule = "; for that to apply at boot, also add nf_conntrack to a .conf file in /etc/modules-load.d"
		return fmt.Sprintf("the %d entries of its connection tracking table, without which new connections are dropped",
			l.Max), raise("net.netfilter.nf_conntrack_max") + loadModule
	case api.LimitInotifyInstances:
		return fmt.Sprintf("the %d inotify instances of orch's user, which programs need to watch files", l.Max),
			raise("fs.inotify.max_user_instances")
	case api.LimitInotifyWatches:
		return fmt.Sprintf("the %d inotify watches of orch's user, which programs need to watch files", l.Max),
			raise("fs.inotify.max_user_watches")
	case api.LimitLocalPorts:
		return fmt.Sprintf("its %d local ports for connections to %s", l.Max, l.Of),
			"on its host, `ss -tanp dst " + l.Of + "` shows them; make the program reuse its connections, " +
				"or widen net.ipv4.ip_local_port_range with `sysctl`" + persist
	case api.LimitTmpfsBytes:
		return fmt.Sprintf("the %s of %s, which is in memory", bytesize.Format(l.Max), l.Of),
			fmt.Sprintf("on its host, delete files there, or run `mount -o remount,size=%d %s`", 2*l.Max, l.Of)
	case api.LimitTmpfsInodes:
		return fmt.Sprintf("the %d inodes of %s", l.Max, l.Of),
			fmt.Sprintf("on its host, delete files there, or run `mount -o remount,nr_inodes=%d %s`", 2*l.Max, l.Of)
	case api.LimitUserProcesses, api.LimitCPUQuota: // only tasks have these
	}
	// A newer agent may know more resources.
	return fmt.Sprintf("its limit of %d on %s", l.Max, l.Resource), "raise that limit on its host"
}
