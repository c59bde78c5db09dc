package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// Volumes returns all volumes of the daemon. A stack may declare any of them as external.
func (r *Runtime) Volumes(ctx context.Context) ([]task.Volume, error) {
	found, err := r.docker().VolumeList(ctx, volume.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("cannot list volumes: %w", r.plain(err))
	}
	var all []task.Volume
	for _, v := range found.Volumes {
		identity := r.identify(v)
		identity.Folder, identity.Opaque = r.locate(v)
		all = append(all, identity)
	}
	return all, nil
}

// managedName matches the results of api.VolumeName. Its groups are the generation, the stack and the volume.
var managedName = lazyregexp.New(`^orch(?:-([1-9][0-9]{0,17}))?_([a-z0-9][a-z0-9-]*)_(.+)$`)

// identify returns which managed volume, if any, a volume of Docker is.
func (r *Runtime) identify(v *volume.Volume) task.Volume {
	identity := task.Volume{Place: v.Name, OptionsHash: api.OptionsHash(v.Driver, v.Options)}
	switch v.Labels[labelCluster] {
	case r.cfg.Cluster:
		identity.ID = v.Labels[labelVolume]
		identity.OnRemove = v.Labels[labelOnRemove]
		identity.Generation, _ = strconv.ParseUint(v.Labels[labelGeneration], 10, 64) // generation 0 has no label
	case "": // no cluster has created it, but someone may have given it the name of a managed volume
		if m := managedName.FindStringSubmatch(v.Name); m != nil {
			identity.ID = api.VolumeID(m[2], m[3])
			identity.Unowned = true
			identity.Generation, _ = strconv.ParseUint(m[1], 10, 64)
		}
	}
	return identity
}

// locate returns the folder of this host that has a volume's files, if that is known, and why orch can't copy them.
func (r *Runtime) locate(v *volume.Volume) (folder, opaque string) {
	switch {
	case !r.isLocal():
		return "", "Docker runs on another host"
	case v.Driver != "local":
		return "", "it has the driver " + v.Driver
	}
	// The mount point is VOLUMES/NAME/_data. If only that is missing, the volume has lost its files. If VOLUMES is
	// missing too, the daemon sees another file system than orch.
	allVolumes := filepath.Dir(filepath.Dir(v.Mountpoint))
	if _, err := os.Stat(allVolumes); errors.Is(err, fs.ErrNotExist) {
		return "", "Docker runs in a virtual machine, or orch in a container"
	}
	if len(v.Options) == 0 {
		return v.Mountpoint, ""
	}
	// Its mount point only has the files while a container uses it.
	if api.IsBindVolume(v.Driver, v.Options) {
		folder = v.Options["device"]
	}
	return folder, "it has options for its driver"
}

func (r *Runtime) isLocal() bool { return strings.HasPrefix(r.docker().DaemonHost(), "unix://") }

// SharesFiles reports whether the daemon sees the files of this host as orch does.
func (r *Runtime) SharesFiles(ctx context.Context) (bool, error) {
	daemon, err := r.recentTraits(ctx)
	if err != nil {
		return false, r.plain(err)
	}
	return r.sharesHost(daemon), nil
}

// maxReportedVolumes is how many names of volumes a node reports at most: the engines keep them.
const maxReportedVolumes = 1000

// namedVolumes returns the sorted names of the volumes that somebody, or orch, has named. It reports false if the
// daemon can't list them, or if there are too many.
func (r *Runtime) namedVolumes(ctx context.Context) (names []string, all bool) {
	found, err := r.docker().VolumeList(ctx, volume.ListOptions{})
	if err != nil {
		return nil, false
	}
	for _, v := range found.Volumes {
		if !anonymous.MatchString(v.Name) {
			names = append(names, v.Name)
		}
	}
	if len(names) > maxReportedVolumes {
		return nil, false
	}
	slices.Sort(names)
	return names, true
}

// anonymous matches the names that Docker gives to volumes.
var anonymous = lazyregexp.New("^[0-9a-f]{64}$")

// RemoveVolume deletes a volume that Volumes returned, and the containers of ended tasks that still have it. It fails
// if any other container has it.
func (r *Runtime) RemoveVolume(ctx context.Context, v task.Volume) error {
	ended := r.clusterFilter(labelTask)
	ended.Add("volume", v.Place)
	ended.Add("status", container.StateExited)
	ended.Add("status", container.StateCreated)
	users, err := r.docker().ContainerList(ctx, container.ListOptions{All: true, Filters: ended})
	for _, c := range users {
		err = errors.Join(err, r.Remove(ctx, c.Labels[labelTask]))
	}
	if err == nil {
		err = r.removeVolume(ctx, v.Place)
	}
	if err != nil && !isNotFound(err) {
		return fmt.Errorf("cannot remove volume %s: %w", v.Place, r.plain(err))
	}
	return nil
}

// removeVolume deletes a volume that no task's container has.
func (r *Runtime) removeVolume(ctx context.Context, name string) error {
	// An agent that was killed may have left its temporary container, which would keep the volume in use.
	if err := r.removeContainer(ctx, chownerName(name)); err != nil {
		return err
	}
	if err := r.docker().VolumeRemove(ctx, name, false); err != nil {
		return err
	}
	return r.removeMarkers(ctx, name)
}

// pruneVolumes removes the volumes with on_remove = "delete" of all stacks that keep doesn't contain, unless a
// container has them.
func (r *Runtime) pruneVolumes(ctx context.Context, keep map[string]bool) error {
	found, err := r.docker().VolumeList(ctx, volume.ListOptions{Filters: r.clusterFilter(labelOnRemove + "=delete")})
	if err != nil {
		return fmt.Errorf("cannot list volumes: %w", r.plain(err))
	}
	var all []error
	for _, v := range found.Volumes {
		if keep[v.Labels[labelStack]] {
			continue
		}
		if err := r.removeVolume(ctx, v.Name); err != nil && !isNotFound(err) && !isInUse(err) {
			all = append(all, fmt.Errorf("cannot remove volume %q: %w", v.Name, r.plain(err)))
		}
	}
	return errors.Join(all...)
}
