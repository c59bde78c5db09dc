package docker

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/task"
	"orch/engine/api"
)

// declared is what an image says about its containers, as far as the runtime needs it.
type declared struct {
	user     string
	health   *api.HealthCheck // nil: none
	volumes  []string         // paths, sorted
	content  uint64           // see contentOf
	platform string           // see platformOf
}

func declaredBy(i image.InspectResponse) declared {
	if i.Config == nil {
		return declared{}
	}
	return declared{
		user: i.Config.User, health: healthOf(i.Config.Healthcheck),
		volumes: slices.Sorted(maps.Keys(i.Config.Volumes)), content: contentOf(i),
		platform: platformOf(i.Os, i.Architecture),
	}
}

// contentOf returns TaskStatus.image_content. Docker's id is the digest of an image's configuration in one store and of
// its manifest in the other. Agents of all versions must agree on this hash.
func contentOf(i image.InspectResponse) uint64 {
	h, c := fnv.New64a(), i.Config
	fmt.Fprintf(h, "%q", [][]string{i.RootFS.Layers, c.Entrypoint, c.Cmd, c.Env, {c.User, c.WorkingDir}})
	return h.Sum64()
}

// startInterval is the longest pause between two checks of a starting container whose image doesn't say how long it
// is. Docker's default is 5 s, but a rollout waits for the first success.
const startInterval = time.Second

// healthOf translates an image's HEALTHCHECK, or returns nil if the image has no check. Times that it leaves out stay
// unset: Docker's defaults for them are those of agent/health.
func healthOf(h *container.HealthConfig) *api.HealthCheck {
	if h == nil || len(h.Test) < 2 { // NONE
		return nil
	}
	var command []string
	switch h.Test[0] {
	case "CMD":
		command = h.Test[1:]
	case "CMD-SHELL": // Docker ignores the image's SHELL here
		command = slices.Concat([]string{"/bin/sh", "-c"}, h.Test[1:])
	default: // Docker ignores it, too
		return nil
	}
	return &api.HealthCheck{
		Type: api.HealthCmd, Command: command, Retries: int32(h.Retries),
		Interval:      optionalDuration(h.Interval),
		Timeout:       optionalDuration(h.Timeout),
		StartPeriod:   optionalDuration(h.StartPeriod),
		StartInterval: optionalDuration(cmp.Or(h.StartInterval, startInterval)),
	}
}

// optionalDuration returns nil for 0, which means in images that a time is not declared.
func optionalDuration(d time.Duration) *durationpb.Duration {
	if d == 0 {
		return nil
	}
	return durationpb.New(d)
}

// unmounted returns the paths for which Docker has created a volume of a container's own, as its image asks for one and
// nothing is mounted there. Remove deletes these volumes.
func unmounted(c container.InspectResponse) []string {
	return withoutMounted(slices.Sorted(maps.Keys(c.Config.Volumes)), c.HostConfig)
}

// withoutMounted returns the paths at which a container mounts nothing.
func withoutMounted(paths []string, host *container.HostConfig) []string {
	mounted := map[string]bool{}
	for _, m := range host.Mounts {
		mounted[path.Clean(m.Target)] = true
	}
	for _, bind := range host.Binds {
		if parts := strings.Split(bind, ":"); len(parts) > 1 {
			mounted[path.Clean(parts[1])] = true
		}
	}
	for p := range host.Tmpfs {
		mounted[path.Clean(p)] = true
	}
	return slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return mounted[path.Clean(p)] })
}

// checkImageVolumes refuses a task that is to keep the data in its image's VOLUMEs, if its release didn't know one of
// them.
func (r *Runtime) checkImageVolumes(ctx context.Context, t *task.Task, host *container.HostConfig) error {
	if !t.Spec.KeepImageVolumes || t.Console || task.IsScratch(t.ID) {
		return nil
	}
	info, err := r.docker().ImageInspect(ctx, t.Spec.Image) // a tag may have a new meaning since it was cached
	if err != nil {
		return err
	}
	for _, p := range withoutMounted(declaredBy(info).volumes, host) {
		isMountable := path.IsAbs(p) && path.Clean(p) != "/"
		if !isMountable || api.IsScratchPath(p) {
			continue
		}
		return fmt.Errorf("its image has the VOLUME %s, which wasn't known when it was deployed, so the data there "+
			"would be lost: deploy it again", p)
	}
	return nil
}
