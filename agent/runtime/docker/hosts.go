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
// A program that only listens on the address of its host name would otherwise be on an arbitrary network. The engine
// chooses the one on which nodes connect to the task, and marks it with HasHostname.
func withHosts(t *task.Task) (*task.Task, string) {
	i := slices.IndexFunc(t.Networks, (*api.TaskNetwork).GetHasHostname)
	if i < 0 || hasPath(t, "/etc/hosts") {
		return t, ""
	}
	if t.Network != "" { // it shares the network of a holder, and Docker gives it the holder's file
		return t, ""
	}
	// Without root, published ports can't keep the client's address, so they connect over the first network.
	if i > 0 && os.Geteuid() != 0 {
		return t, ""
	}
	// Only Docker knows the address that host-gateway stands for.
	if slices.Contains(slices.Collect(maps.Values(t.Spec.ExtraHosts)), "host-gateway") {
		return t, ""
	}
	file := &api.TaskFile{Name: "hosts", Path: "/etc/hosts", Mode: 0o644, Writable: !t.Spec.ReadOnly}
	return withFile(t, file), t.Networks[i].Address
}

// writeHosts fills the file of withHosts. That needs the container, because its id is the default host name.
func (r *Runtime) writeHosts(ctx context.Context, id, file, address string) error {
	c, err := r.docker().ContainerInspect(ctx, id)
	if err != nil {
		return err
	}
	if c.State.Status != container.StateCreated {
		return nil // an earlier Start has written the file, and the task may have changed it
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
