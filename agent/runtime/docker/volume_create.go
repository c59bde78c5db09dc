package docker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/volume"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// ensureVolumes creates the missing volumes of t, as far as its claims allow that. It returns the names of all volumes
// in Docker by their names in the stack, without those that are incoming.
func (r *Runtime) ensureVolumes(ctx context.Context, t *task.Task) (map[string]string, error) {
	names := map[string]string{}
	for _, v := range t.Volumes {
		claim := t.Claims[v.Name]
		switch {
		case claim.Incoming:
			continue // an operation, such as a move, is about to fill it
		case v.External:
			if err := r.checkExternal(ctx, t, v); err != nil {
				return nil, fmt.Errorf("cannot use external volume %q: %w", v.Name, r.plain(err))
			}
			names[v.Name] = v.Name
		default:
			name, err := r.ensureVolume(ctx, t.VolumeID(v.Name), t.Generation(v.Name), v, claim)
			if err == nil {
				err = r.fillVolume(ctx, t, v, name)
			}
			if err != nil {
				return nil, fmt.Errorf("cannot create volume %q: %w", v.Name, r.plain(err))
			}
			names[v.Name] = name
		}
	}
	return names, nil
}

// CreateVolume creates a volume unless it exists: a generation of a managed one, or without an ID the one at Place.
func (r *Runtime) CreateVolume(ctx context.Context, v task.Volume) (err error) {
	switch {
	case v.ID != "":
		_, err = r.ensureVolume(ctx, v.ID, v.Generation, &api.VolumeSpec{OnRemove: v.OnRemove}, task.Claim{})
	case managedName.MatchString(v.Place):
		err = errors.New("it has the name of a volume that orch manages: move that one instead")
	default:
		_, err = r.docker().VolumeCreate(ctx, volume.CreateOptions{Name: v.Place})
	}
	return r.plain(err)
}

// ensureVolume returns the name in Docker of a managed volume's generation, after creating it if that is allowed.
func (r *Runtime) ensureVolume(
	ctx context.Context, id string, generation uint64, v *api.VolumeSpec, claim task.Claim,
) (string, error) {
	unlock, err := r.busy.Lock(ctx, "volume "+id)
	if err != nil {
		return "", err
	}
	defer unlock()
	if claim.Former != "" { // it keeps its old name, and orch never creates it
		_, err := r.docker().VolumeInspect(ctx, claim.Former)
		if isNotFound(err) {
			err = volumeorders.Gone(id)
		}
		return claim.Former, err
	}
	// An adopted volume was created outside of orch. Docker can't add labels to it, so it is found by its name.
	if claim.Adopted {
		name := api.VolumeName(id, generation)
		existing, err := r.docker().VolumeInspect(ctx, name)
		if err != nil && !isNotFound(err) {
			return "", err
		}
		if err == nil && r.identify(&existing).Unowned {
			return name, nil
		}
	}
	found, err := r.docker().VolumeList(ctx, volume.ListOptions{Filters: r.clusterFilter(labelVolume + "=" + id)})
	if err != nil {
		return "", err
	}
	for _, existing := range found.Volumes {
		if r.identify(existing).Generation == generation {
			return existing.Name, nil
		}
	}
	if claim.Exists { // a new, empty volume would hide that the data is lost
		return "", volumeorders.Gone(id)
	}
	return r.createManagedVolume(ctx, id, generation, v)
}

// createManagedVolume creates a generation of a managed volume, and returns its name in Docker. The caller holds the
// volume's lock.
func (r *Runtime) createManagedVolume(
	ctx context.Context, id string, generation uint64, v *api.VolumeSpec,
) (string, error) {
	name := api.VolumeName(id, generation)
	stack, _, _ := strings.Cut(id, "/")
	opts := volume.CreateOptions{
		Name: name, Driver: v.Driver, DriverOpts: v.Options,
		Labels: map[string]string{
			labelCluster: r.cfg.Cluster, labelStack: stack, labelVolume: id, labelOnRemove: v.OnRemove,
		},
	}
	if generation > 0 {
		opts.Labels[labelGeneration] = strconv.FormatUint(generation, 10)
	}
	if len(v.Files) > 0 {
		opts.Labels[labelFiles] = "true"
	}
	// Another cluster on this host may have a volume with the usual name.
	for _, candidate := range []string{name, r.uniqueName(name)} {
		opts.Name = candidate
		existing, err := r.docker().VolumeInspect(ctx, opts.Name)
		if isNotFound(err) { // if it has appeared since, Docker returns that one
			existing, err = r.createVolume(ctx, opts)
		}
		if err != nil {
			return "", err
		}
		found := r.identify(&existing)
		// Someone has created it outside of orch. Only an operator can tell whether its data is meant for this task.
		if found.Unowned && candidate == name {
			return "", volumeorders.Unowned(id, name)
		}
		if found.ID == id && found.Generation == generation && !found.Unowned {
			return existing.Name, nil
		}
	}
	return "", fmt.Errorf("other volumes have the names %s and %s", name, opts.Name)
}

// mustExist is an option that no driver knows. Docker creates the volume of a mount if it's missing, and has no setting
// against that. But it ignores the options if the volume exists, and refuses to create one with this option.
const mustExist = "orch-volume-must-exist"

func existingOnly() *mount.VolumeOptions {
	return &mount.VolumeOptions{DriverConfig: &mount.Driver{Options: map[string]string{mustExist: "true"}}}
}

// explainRemoved rewords the error for a mount with existingOnly whose volume is missing. The next attempt finds out
// whether that may be created.
func explainRemoved(err error) error {
	if err != nil && strings.Contains(err.Error(), mustExist) {
		return task.Blocked("one of its volumes was removed while it was starting")
	}
	return err
}
