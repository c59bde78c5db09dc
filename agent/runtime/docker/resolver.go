package docker

import (
	"os"
	"slices"
	"strings"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

const resolvConf = "/etc/resolv.conf"

// withResolver returns t with a resolv.conf that names the data plane's DNS server,
// which listens on the host's address in t's first network. Docker's resolver is not
// used, as it answers its own names first and forwards nothing on internal networks.
// Without that server, or if the task declares its own resolv.conf, t is returned
// unchanged. So is a task whose first network is Docker's, unless it has aliases there:
// then the server asks Docker's resolver in turn.
func (r *Runtime) withResolver(t *task.Task) *task.Task {
	i := slices.IndexFunc(t.Networks, func(n *api.TaskNetwork) bool { return n.Address != "" })
	if r.cfg.Plane == nil || i < 0 {
		return t
	}
	isFirstNetworkDockers := i > 0 // orch has assigned no address on it
	if isFirstNetworkDockers && len(t.Spec.DockerAliases) == 0 {
		return t
	}
	gateway := api.Gateway(t.Networks[i].Subnet)
	if gateway == "" || hasPath(t, resolvConf) {
		return t
	}
	host, _ := os.ReadFile(resolvConf) // A host without that file has no search domains.
	text := "nameserver " + gateway + "\n" + searchLine(t.Spec.DnsSearch, string(host)) + "options ndots:0\n"
	return withFile(t, &api.TaskFile{Name: "resolv.conf", Path: resolvConf, Mode: 0o444, Content: []byte(text)})
}

// hasPath reports whether a task declares a file or a mount at a path.
func hasPath(t *task.Task, path string) bool {
	return slices.ContainsFunc(t.Files, func(f *api.TaskFile) bool { return taskfiles.Path(f) == path }) ||
		slices.ContainsFunc(t.Spec.Mounts, func(m *api.Mount) bool { return m.Target == path })
}

func withFile(t *task.Task, f *api.TaskFile) *task.Task {
	all := *t
	all.Files = append(slices.Clip(t.Files), f)
	return &all
}

// searchLine returns the "search" line for a task's own domains or, without any, for those in the text of the host's
// resolv.conf. It is "" if there are none.
func searchLine(own []string, host string) string {
	domains := slices.Clone(own)
	if len(domains) == 0 {
		domains = searchDomains(host)
	}
	// "." means that there are none, and systemd-resolved writes that. Docker removes it too, because some resolvers,
	// such as uClibc's, then find no name at all.
	domains = slices.DeleteFunc(domains, func(domain string) bool { return domain == "." })
	if len(domains) == 0 {
		return ""
	}
	return "search " + strings.Join(domains, " ") + "\n"
}

// searchDomains returns the search domains in the text of a resolv.conf. The last line with any counts, and "domain" is
// an older name for "search" (resolv.conf(5)).
func searchDomains(text string) (domains []string) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) > 1 && (fields[0] == "search" || fields[0] == "domain") {
			domains = fields[1:]
		}
	}
	return domains
}
