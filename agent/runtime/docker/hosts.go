package docker

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
	"orch/engine/api"
)

// withHosts returns t with an empty /etc/hosts as its last file, and the only address that its host name is to have
// there. Docker's own file has the addresses on all networks, in any order. The address is "" if t keeps that file.
func withHosts(t *task.Task) (*task.Task, string) {
	i := slices.IndexFunc(t.Networks, (*api.TaskNetwork).GetHasHostname)
	if i < 0 || hasPath(t, "/etc/hosts") ||
		t.Network != "" || // Docker gives it the holder's file
		i > 0 && os.Geteuid() != 0 || // ports can't keep the client's address then, so they use the first network
		slices.Contains(slices.Collect(maps.Values(t.Spec.ExtraHosts)), "host-gateway") { // only Docker knows it
		return t, ""
	}
	file := &api.TaskFile{Name: "hosts", Path: "/etc/hosts", Mode: 0o644, Writable: !t.Spec.ReadOnly}
	return withFile(t, file), t.Networks[i].Address
}

// writeHosts fills the file of withHosts. That needs the container, because its id is the default host name.
func (r *Runtime) writeHosts(ctx context.Context, id, file, address string) error {
	c, err := r.docker().ContainerInspect(ctx, id)
	if err != nil || c.State.Status != container.StateCreated {
		return err
	}
	text := "127.0.0.1\tlocalhost\n::1\tlocalhost ip6-localhost ip6-loopback\n"
	for _, entry := range c.HostConfig.ExtraHosts {
		name, address, _ := strings.Cut(entry, ":")
		text += address + "\t" + name + "\n"
	}
	text += address + "\t" + c.Config.Hostname
	if short, _, isQualified := strings.Cut(c.Config.Hostname, "."); isQualified {
		text += " " + short
	}
	return os.WriteFile(file, []byte(text+"\n"), 0o644)
}
