package docker

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"orch/agent/image"
	"orch/agent/image/clean"
	"orch/agent/runtime/taskfiles"
	"orch/agent/session/engines"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/diskspace"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Config is the configuration of a Runtime.
type Config struct {
	Cluster    string       // id of the cluster, used as a label
	Node       string       // name of this node, used as a label; may be empty
	Host       string       // such as "unix:///var/run/docker.sock"; empty: $DOCKER_HOST, else that
	SecretsDir string       // on tmpfs; empty: /run/orch/CLUSTER, else under /dev/shm
	DataDir    string       // of the agent; may be empty
	Engines    *engines.Set // where the images that the cluster stores come from; nil: nowhere
	Logger     *slog.Logger // nil: slog.Default()
	// Plane, if set, connects networks across hosts and resolves the names of
	// services. Otherwise networks are local to this host, and Docker resolves names.
	Plane Plane
	// Ledger, if set, records the images that the runtime loads or pulls.
	Ledger *clean.Ledger
	// MakeRoom, if set, is called when a load or a pull has found no space; see clean.Cleaner.
	MakeRoom func(ctx context.Context, began time.Time) (hasRemoved bool, err error)
	// IsOnLocalDisk reports whether a path can be measured without a file server. nil: no room for volumes is reported.
	IsOnLocalDisk func(path string) bool
}

// Plane is the part of the data plane that Docker's networks need.
type Plane interface {
	// Bridge returns the name for a network's bridge.
	Bridge(vni uint32) string
	// Attach connects a network to other hosts after its bridge has been created. If
	// it fails, no container uses the network.
	Attach(*api.TaskNetwork) error
	// BlockLinkLocal keeps the task with an address from 169.254.0.0/16. If it fails, the task doesn't start.
	BlockLinkLocal(address string) error
}

// Runtime implements worker.Runtime over the Docker API.
type Runtime struct {
	cfg    Config
	client atomic.Pointer[limitedClient] // see negotiate
	loader *image.Loader
	files  *taskfiles.Dir
	log    *slog.Logger
	// busy has a lock for each object that is being changed. The keys are "task ID", "image NAME",
	// "network STACK/NAME", "volume STACK/NAME", "writer VOLUME", "files VOLUME", "owner VOLUME", "traits" and
	// subnetsLock.
	busy  locks.Set
	pulls pulls
	// minResolveTimeout is only set by tests, whose daemon may be busy with other tests.
	minResolveTimeout time.Duration

	interrupted     wake.Signal   // see Interrupted
	cgroups         cgroups       // see Find
	work            atomic.Uint64 // counts the daemon's progress; see workCall
	pingTook        atomic.Int64  // the duration of the last ping of Facts
	processesHidden atomic.Bool   // a container has run without a process in /proc

	roomForVolumes diskspace.Gauge

	guessedFolders sync.Once // logs that findImageFolders has to guess
	unreachable    sync.Map  // the set of the registries, by host, that haven't responded to their last request
	described      sync.Map  // VOLUMEs that describe has read from registries, by image

	mu                  sync.Mutex
	images              map[string]declared     // seen on this node, by name and by id
	networks            map[string]knownNetwork // by "stack/name"
	networkReservations map[string]int          // number of containers being created, by stack

	lastFacts   *api.RuntimeFacts // of a daemon that has answered all of Facts' queries
	apiVersion  string            // the daemon's newest, for which the client was made; empty: unknown
	knownTraits traits
	traitsAt    time.Time // when the daemon reported them; zero: never
}

// New returns a Runtime without connecting to the daemon. While the daemon is unavailable, Facts and the other methods
// report it. New fails if Host is invalid or SecretsDir is not on tmpfs.
func New(cfg Config) (*Runtime, error) {
	files, err := taskfiles.Open(cfg.SecretsDir, cfg.Cluster)
	if err != nil {
		return nil, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	r := &Runtime{
		cfg: cfg, files: files, log: cfg.Logger,
		images: map[string]declared{}, networks: map[string]knownNetwork{},
		networkReservations: map[string]int{},
	}
	c, err := r.dial()
	if err != nil {
		return nil, fmt.Errorf("cannot use Docker: %w", err)
	}
	r.client.Store(&c)
	r.loader = image.NewLoader(image.Config{Engines: cfg.Engines, Docker: &imageStore{r: r}, Logger: cfg.Logger})
	return r, nil
}

// IsLocal reports whether a Runtime's default daemon is on this host.
func IsLocal() bool {
	host := os.Getenv("DOCKER_HOST")
	return host == "" || strings.HasPrefix(host, "unix://")
}

// Close closes the connections to the daemon. Containers keep running.
func (r *Runtime) Close() error { return r.docker().Close() }

// Interrupted returns a channel that receives a value when Wait has lost its connection to the daemon.
func (r *Runtime) Interrupted() <-chan struct{} { return r.interrupted.C() }

// Name returns "docker".
func (r *Runtime) Name() string { return api.RuntimeDocker }

// Prepare pulls or loads the image of t, and creates its networks, volumes and files.
func (r *Runtime) Prepare(ctx context.Context, t *task.Task, progress func(string)) error {
	if progress == nil {
		progress = func(string) {}
	}
	if err := r.prepare(ctx, t, progress); err != nil {
		return fmt.Errorf("cannot prepare task %q: %w", t.ID, r.orShutdown(ctx, err))
	}
	return nil
}

func (r *Runtime) prepare(ctx context.Context, t *task.Task, progress func(string)) error {
	if err := r.negotiate(ctx); err != nil {
		return r.plain(err)
	}
	named, err := r.withImageName(ctx, t)
	if err != nil {
		return err
	}
	// The image comes before the volumes, which are filled through a container of it.
	if err := r.provideImage(ctx, t, progress); err != nil {
		return err
	}
	if _, err := r.ensureNetworks(ctx, t); err != nil {
		return err
	}
	if _, err := r.ensureVolumes(ctx, named); err != nil {
		return err
	}
	withAllFiles, _ := withHosts(r.withResolver(named))
	_, err = r.writeFiles(withAllFiles)
	return err
}
