package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/bytesize"
)

// CodeCPUThrottled is the code of the problem of a service whose tasks use all the CPU time that they may.
const CodeCPUThrottled = "cpu_throttled"

// limitProblems returns one problem for each resource among symptoms of one kind. If the tasks differ in more than
// that, as in the path of a tmpfs, it describes the first in that order.
func limitProblems(svc *api.Service, symptoms []*api.Symptom) (all []*api.ServiceProblem) {
	byResource := map[string][]*api.Symptom{}
	for _, s := range symptoms {
		byResource[s.Limit.GetResource()] = append(byResource[s.Limit.GetResource()], s)
	}
	for _, resource := range slices.Sorted(maps.Keys(byResource)) {
		first := slices.MinFunc(byResource[resource], func(a, b *api.Symptom) int {
			return cmp.Compare(a.Limit.GetOf(), b.Limit.GetOf())
		})
		differs := func(s *api.Symptom) bool { return !proto.Equal(s.Limit, first.Limit) }
		problem := TaskProblem(svc, slices.DeleteFunc(byResource[resource], differs)...)
		if resource == api.LimitCPUQuota {
			if svc.Spec.GetMode() == api.ModeJob && declaresCPUQuota(svc, first.Limit) {
				continue // a job is meant to work as fast as it may
			}
			problem.Code = CodeCPUThrottled
		}
		all = append(all, problem)
	}
	return all
}

// LimitUse returns how much of a limit is used, as in "nearly all of".
func LimitUse(l *api.Limit) string {
	if l.GetReached() {
		return "all or nearly all of"
	}
	return "most of"
}

// describeLimit returns which limit some tasks are close to, and the next step.
func describeLimit(svc *api.Service, l *api.Limit, tasks string) (text, advice string) {
	uses := LimitUse(l)
	switch l.GetResource() {
	case api.LimitOpenFiles:
		text = fmt.Sprintf("a process in %s uses %s its %d open files, which include connections", tasks, uses, l.Max)
		return text, raiseUlimit(svc, "nofile", "LimitNOFILE") + "; if the number only ever grows, the program leaks " +
			"them, and `orch service restart " + svc.Id + "` helps for a while"
	case api.LimitUserProcesses:
		text = fmt.Sprintf("user %s, who runs %s, uses %s its %d processes and threads, which are counted on the "+
			"whole host", l.Of, tasks, uses, l.Max)
		return text, raiseUlimit(svc, "nproc", "LimitNPROC") + ", or give the service a `user` of its own"
	case api.LimitLocalPorts:
		text = fmt.Sprintf("connections from %s to %s use %s the %d local ports", tasks, l.Of, uses, l.Max)
		return text, "make the program reuse its connections, as a closed one keeps its port for a minute; " +
			"or widen net.ipv4.ip_local_port_range in its `sysctls`"
	case api.LimitTmpfsBytes:
		text = fmt.Sprintf("files in %s of %s use %s its %s, which are in memory",
			l.Of, tasks, uses, bytesize.Format(l.Max))
		return text, enlargeTmpfs(svc, l.Of, "raise the `size` of its tmpfs()", "raise its `shm_size`")
	case api.LimitTmpfsInodes:
		text = fmt.Sprintf("files in %s of %s use %s its %d inodes", l.Of, tasks, uses, l.Max)
		return text, enlargeTmpfs(svc, l.Of, "raise nr_inodes in the `options` of its tmpfs()", "")
	case api.LimitCPUQuota:
		cpus := float64(l.Max) / 1000
		text = fmt.Sprintf("the kernel slows down %s, which may only use %g CPUs", tasks, cpus)
		if !declaresCPUQuota(svc, l) {
			return text, "its playbook doesn't set that limit, so something on its host has, such as " +
				"`docker update`; to remove it, run `orch service restart " + svc.Id + "`"
		}
		return text, "unless that is what you want, raise `cpus_limit` in its resources()"
	case api.LimitProcessIDs, api.LimitThreads, api.LimitConnections, api.LimitInotifyInstances,
		api.LimitInotifyWatches: // only hosts have these
	}
	// A newer agent may know more resources.
	text = fmt.Sprintf("the limit of %d on %s is close in %s", l.GetMax(), l.GetResource(), tasks)
	return text, "read `orch logs " + svc.Id + "`"
}

// declaresCPUQuota reports whether a service's task or one of its sidecars declares this quota.
func declaresCPUQuota(svc *api.Service, quota *api.Limit) bool {
	hasQuota := func(t *api.TaskSpec) bool { return uint64(t.GetResources().GetCpusLimitMilli()) == quota.Max }
	task := svc.Spec.GetTask()
	isOfSidecar := slices.ContainsFunc(task.GetSidecars(), func(s *api.Sidecar) bool { return hasQuota(s.Task) })
	return hasQuota(task) || isOfSidecar
}

// raiseUlimit returns how to raise a limit of each process. A process task inherits orch's own limits.
func raiseUlimit(svc *api.Service, name, systemdName string) string {
	if svc.Spec.GetTask().GetRuntime() == api.RuntimeProcess {
		return "raise the limit in its command with `ulimit`, or for orch on its host (with systemd: " +
			systemdName + ")"
	}
	return fmt.Sprintf("raise %q in its `ulimits`", name)
}

// enlargeTmpfs returns the advice for a full tmpfs, given what helps if it is declared, and if it is /dev/shm.
func enlargeTmpfs(svc *api.Service, path, ifDeclared, ifShm string) string {
	const otherwise = "make the program delete files there"
	mounts := svc.Spec.GetTask().GetMounts()
	i := slices.IndexFunc(mounts, func(m *api.Mount) bool { return m.Target == path })
	switch {
	case i >= 0 && mounts[i].Type == api.MountTmpfs:
		return ifDeclared + ", or " + otherwise
	case i < 0 && path == "/dev/shm" && ifShm != "":
		return ifShm + ", or " + otherwise
	}
	return otherwise // it may be a tmpfs of the host, or a sidecar's
}
