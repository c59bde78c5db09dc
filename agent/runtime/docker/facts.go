package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/docker/docker/api/types"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/diskspace"
)

// pingTimeout is how long a daemon may take to answer a ping. It gets three times as long as for the previous one if
// that is more, so a daemon that is always slow only counts as down until it has answered once.
const pingTimeout = 5 * time.Second

// Facts returns the daemon's version, its networks and volumes, and the guests on networks of stacks. A daemon that
// completes work, but is too busy to report them in time, keeps its last ones.
func (r *Runtime) Facts(ctx context.Context) *api.RuntimeFacts {
	workBefore := r.work.Load()
	began := time.Now()
	pinging, cancel := context.WithTimeout(ctx, max(pingTimeout, 3*time.Duration(r.pingTook.Load())))
	defer cancel()
	// Until the client has negotiated a version, all calls but Ping wait for one lock, whatever their deadline.
	err := r.negotiate(pinging)
	r.pingTook.Store(int64(time.Since(began)))
	var f *api.RuntimeFacts
	if err == nil {
		f, err = r.queryFacts(ctx)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	isTimeout := errors.Is(err, context.DeadlineExceeded)
	isBusy := isTimeout && r.work.Load() != workBefore // it has completed other calls in the meantime
	isIncomplete := err == nil && ctx.Err() != nil     // it has reported its version, but perhaps not all the lists
	if r.lastFacts != nil && (isBusy || isIncomplete) {
		return proto.CloneOf(r.lastFacts)
	}
	if isTimeout {
		//lint:ignore ST1005 Docker is a name
		err = fmt.Errorf("Docker does not answer at %s: the request timed out", r.docker().DaemonHost())
	}
	if err != nil {
		return &api.RuntimeFacts{Name: api.RuntimeDocker, Error: r.plain(err).Error()}
	}
	r.lastFacts = proto.CloneOf(f)
	return f
}

// queryFacts only fails if the daemon doesn't report its version.
func (r *Runtime) queryFacts(ctx context.Context) (*api.RuntimeFacts, error) {
	v, err := r.docker().ServerVersion(ctx)
	if err != nil {
		return nil, err
	}
	guests, err := r.guests(ctx)
	if err != nil {
		r.log.Warn("cannot list other containers on the networks of stacks", "error", r.plain(err))
	}
	f := &api.RuntimeFacts{
		Name: api.RuntimeDocker, Version: versionOf(v), Guests: guests, Networks: r.foreignNetworks(ctx),
		Platform: platformOf(v.Os, v.Arch),
	}
	daemon, err := r.traits(ctx, traitsMaxAge)
	if err != nil {
		r.log.Warn("cannot tell whether containers are reachable", "error", r.plain(err))
	}
	f.Isolated = daemon.isolated()
	if daemon.podman {
		f.Version = api.PodmanVersionPrefix + f.Version
	}
	f.FullFolders = r.fullFolders(daemon)
	f.RoomForVolumes = r.freeForVolumes()
	f.Volumes, f.ListsVolumes = r.namedVolumes(ctx)
	if err := r.checkDisks(ctx, daemon); err != nil {
		f.Error, f.Unwritable = err.Error(), true
	}
	return f, nil
}

// checkDisks returns an error if a disk keeps containers from starting. They can do without writes to the agent's own
// one, but not while those hang.
func (r *Runtime) checkDisks(ctx context.Context, daemon traits) error {
	for _, d := range r.allDisks(daemon) {
		if err := diskspace.Unwritable(ctx, d.folder); err != nil {
			return err
		}
	}
	if err := diskspace.Unwritable(ctx, r.cfg.DataDir); errors.Is(err, diskspace.ErrHangs) {
		return err
	}
	return nil
}

// versionOf returns the daemon's version, or its API version for builds that report none.
func versionOf(v types.Version) string {
	if v.Version == "" || !strings.ContainsAny(v.Version, "0123456789") {
		return "API " + v.APIVersion
	}
	return v.Version
}
