package docker

import (
	"context"
	"path/filepath"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/prometheus/procfs"

	"orch/agent/task"
	"orch/engine/api"
)

// Places implements space.Runtime.
func (r *Runtime) Places(ctx context.Context, t *task.Task) ([]task.Place, error) {
	daemon, err := r.recentTraits(ctx)
	if err != nil || !r.sharesHost(daemon) {
		return nil, r.plain(err)
	}
	c, err := r.docker().ContainerInspect(ctx, containerName(r.cfg.Cluster, t.ID))
	if isNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, r.plain(err)
	}
	places := []task.Place{{Kind: api.ConsumerLog, Path: logFile(c, daemon)}}
	if layer := layerFolder(c); layer != "" {
		places = append(places, task.Place{Kind: api.ConsumerLayer, Path: layer})
	}
	for _, m := range c.Mounts {
		if m.RW && (m.Type == mount.TypeVolume || m.Type == mount.TypeBind) {
			places = append(places, task.Place{Kind: api.ConsumerVolume, Path: m.Source, Target: m.Destination})
		}
	}
	return places, nil
}

// logFile returns the newest file of a container's log, whose older ones have a suffix. Docker only reports that of the
// driver json-file. The others are from StartLogger in its container/container.go.
func logFile(c container.InspectResponse, daemon traits) string {
	folder := filepath.Join(daemon.root, "containers", c.ID)
	switch {
	case c.LogPath != "":
		return c.LogPath
	case c.HostConfig.LogConfig.Type == "local":
		return filepath.Join(folder, "local-logs", "container.log")
	default:
		return filepath.Join(folder, "container-cached.log") // the copy of a log that is sent elsewhere
	}
}

// layerFolder returns the folder with what a container has written outside its mounts, or "" if it has none, as with
// Btrfs and ZFS.
func layerFolder(c container.InspectResponse) string {
	if folder := c.GraphDriver.Data["UpperDir"]; folder != "" {
		return folder
	}
	return upperFolder(c.State.Pid) // with the containerd store, only the kernel says where it is
}

// upperFolder returns the writable folder of the overlay that is a process's root, or "".
func upperFolder(pid int) string {
	mounts, _ := procfs.GetProcMounts(pid) // it may have ended
	for _, m := range mounts {
		if folder := m.SuperOptions["upperdir"]; m.MountPoint == "/" && filepath.IsAbs(folder) {
			return folder
		}
	}
	return ""
}
