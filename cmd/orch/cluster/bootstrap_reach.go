package cluster

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/sshexec"
	"orch/engine/api"
	"orch/internal/shellwords"
)

// isOverSSHTo reports whether the ssh:// URL of a context names one of the hosts.
func isOverSSHTo(url string, hosts []*bootstrap.Host) bool {
	d, err := sshexec.ParseDestination(url)
	return err == nil && slices.ContainsFunc(hosts, func(h *bootstrap.Host) bool { return h.Address == d.Address })
}

// saveAndTestContext saves a context for the cluster, and warns of the engines that it doesn't reach.
func (f *bootstrapFlags) saveAndTestContext(
	ctx context.Context, info *api.InfoResponse, nodes []*api.Node, sign bootstrap.Sign,
) error {
	cluster := info.Cluster
	engines := api.OperatorPeers(nodes)
	saved, _ := contextsOf(cluster.Id) // if their folder is unreadable, saving a context reports that
	// The engines may have new addresses, so the saved contexts are updated before they are tested.
	var known []string
	for _, name := range saved {
		if clients.UpdateEngines(name, engines) {
			known = append(known, name)
		}
	}
	if err := f.saveOperator(ctx, cluster, known, sign); err != nil {
		return err
	}
	names, total := unreached(ctx, f.context)
	f.warnOfUnreached(names, total, info, nodes)
	return nil
}

// warnOfUnreached says why this machine doesn't reach the named engines, out of a total number.
func (f *bootstrapFlags) warnOfUnreached(names []string, total int, info *api.InfoResponse, nodes []*api.Node) {
	var blocked []string // they are running, so something is in the way
	for _, name := range names {
		if isEngineDown(name, info, nodes) {
			f.contextNotes += fmt.Sprintf("Warning: engine %s responds neither to this machine nor to the cluster. "+
				"Check that its host is on and connected, and that orch runs there.\n", name)
		} else {
			blocked = append(blocked, name)
		}
	}
	if len(blocked) == 0 {
		return
	}
	var addresses []string
	for _, e := range api.OperatorPeers(nodes) {
		if slices.Contains(blocked, e.Name) {
			addresses = append(addresses, e.Address)
		}
	}
	effect := "so commands will fail"
	if len(names) < total {
		effect = "so commands fail whenever the other engines are down"
	}
	f.contextNotes += fmt.Sprintf("Warning: context %s can't reach %s from this machine, %s. It has tried %s.\n"+
		"Allow TCP port %d from this machine in your provider's firewall or security group, and on the hosts. "+
		"If an address is wrong, add public=ADDRESS to the host's line and run this again.\n",
		f.context, strings.Join(blocked, ", "), effect, strings.Join(addresses, ", "), f.Port)
	host := engineForSSH(f.Hosts, names)
	if host != nil && f.DataDir == clients.InstalledDir { // an ssh:// context looks nowhere else
		f.contextNotes += overSSH(f.context+"-ssh", host.Destination, f.dialer.ConfigFile != "")
	}
}

// isEngineDown reports whether the cluster has lost contact with an engine. The leader notices that before the engine's
// node is marked as down.
func isEngineDown(name string, info *api.InfoResponse, nodes []*api.Node) bool {
	engine := cli.First(info.Engines, func(e *api.EngineStatus) bool { return e.Name == name })
	node := cli.First(nodes, func(n *api.Node) bool { return n.Name == name })
	return engine.GetState() == api.EngineUnreachable || node.GetStatus() == api.NodeDown
}

// engineForSSH returns the engine's host to suggest for an ssh:// context, or nil if the inventory has no engine.
// It prefers one that has responded, and so is known to be up.
func engineForSSH(hosts []*bootstrap.Host, unreachable []string) *bootstrap.Host {
	for _, h := range hosts {
		if h.Role == api.RoleEngine && h.Name != "" && !slices.Contains(unreachable, h.Name) {
			return h
		}
	}
	return cli.First(hosts, func(h *bootstrap.Host) bool { return h.Role == api.RoleEngine })
}

// overSSH returns advice on how to reach a cluster through an engine's host.
func overSSH(name string, d sshexec.Destination, hasOwnConfig bool) string {
	u := url.URL{Scheme: "ssh", Host: strings.TrimSuffix(net.JoinHostPort(d.Address, strconv.Itoa(d.Port)), ":0")}
	if d.User != "" {
		u.User = url.User(d.User)
	}
	how := "To go over SSH instead"
	if d.Key != "" || d.Jump != "" || hasOwnConfig {
		how += ", put the host's SSH options into ~/.ssh/config, and run"
	}
	return fmt.Sprintf("%s:\n  orch context add %s %s\n  orch context use %[2]s\n",
		how, shellwords.Quote(name), shellwords.Quote(u.String()))
}
