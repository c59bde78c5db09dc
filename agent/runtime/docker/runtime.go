package docker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/client"

	"orch/agent/image"
	"orch/agent/image/clean"
	"orch/agent/runtime/taskfiles"
	"orch/agent/session/engines"
	"orch/agent/task"
	"orch/engine/api"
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
}

// Plane is the part of the data plane that Docker's networks need.
type Plane interface {
	// Bridge returns the name for a network's bridge.
	Bridge(vni uint32) string
	// Attach connects a network to other hosts after its bridge has been created. If
	// it fails, no container uses the network.
	Attach(*api.TaskNetwork) error
}

// Runtime implements worker.Runtime over the Docker API.
type Runtime struct {
	cfg    Config
	client atomic.Pointer[limitedClient] // see negotiate
	loader *image.Loader
	files  *taskfiles.Dir
	log    *slog.Logger
	// busy is by "image NAME", "network STACK/NAME", "volume STACK/NAME", "writer NAME", "task ID", "traits"
	// and subnetsLock.
	busy  locks.Set
	pulls pulls

	interrupted wake.Signal   // see Interrupted
	cgroups     cgroups       // see Find
	work        atomic.Uint64 // counts the daemon's progress; see workCall
	pingTook    atomic.Int64  // the duration of the last ping of Facts
	hidden      atomic.Bool   // a container has run without a process in /proc
	unreached   atomic.Bool   // the last HEAD request got no response from its registry

	guessedFolders sync.Once // logs that findImageFolders has to guess
	described      sync.Map  // VOLUMEs that describe has read from registries, by image

	mu       sync.Mutex
	images   map[string]declared     // seen on this node, by name and by id
	networks map[string]knownNetwork // by "stack/name"
	using    map[string]int          // number of containers being created, by stack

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
		images: map[string]declared{}, networks: map[string]knownNetwork{}, using: map[string]int{},
	}
	c, err := r.dial()
	if err != nil {
		return nil, fmt.Errorf("cannot use Docker: %w", err)
	}
	r.client.Store(&c)
	r.loader = image.NewLoader(image.Config{Engines: cfg.Engines, Docker: &imageStore{r: r}, Logger: cfg.Logger})
	return r, nil
}

// Local reports whether a Runtime's default daemon is on this host.
func Local() bool {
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
	var named *task.Task
	err := r.plain(r.negotiate(ctx))
	if err == nil {
		named, err = r.withImageName(ctx, t)
	}
	if err == nil {
		err = r.provideImage(ctx, t, progress)
	}
	if err == nil {
		_, err = r.ensureNetworks(ctx, t)
	}
	if err == nil {
		_, err = r.ensureVolumes(ctx, named)
	}
	if err == nil {
		full, _ := withHosts(r.withResolver(named))
		_, err = r.writeFiles(full)
	}
	if err != nil {
		return fmt.Errorf("cannot prepare task %q: %w", t.ID, r.orShutdown(ctx, err))
	}
	return nil
}

// orShutdown returns err, or that the daemon is unavailable if it is shutting down: it then accepts no connections, but
// still answers on open ones, with errors of all kinds that aren't the task's fault.
func (r *Runtime) orShutdown(ctx context.Context, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	conn, dialError := r.docker().Dialer()(ctx)
	if errors.Is(dialError, syscall.ECONNREFUSED) || errors.Is(dialError, syscall.ENOENT) {
		//lint:ignore ST1005 Docker is a name
		return fmt.Errorf("Docker does not answer at %s: it isn't running", r.docker().DaemonHost())
	}
	if dialError == nil {
		conn.Close()
	}
	return err
}

// contextEnds has the texts for calls that end with their context, which Go's client describes by their URL.
var contextEnds = map[error]string{
	context.DeadlineExceeded: "timed out waiting for Docker",
	context.Canceled:         "the call to Docker was canceled",
}

// plain rewords an error of Docker's client for operators.
func (r *Runtime) plain(err error) error {
	if err == nil {
		return nil
	}
	for end, text := range contextEnds {
		if call, ok := errors.AsType[*url.Error](err); ok && errors.Is(call, end) {
			return reworded{strings.Replace(err.Error(), call.Error(), text, 1), err}
		} else if errors.Is(err, end) {
			return err
		}
	}
	if silence, ok := errors.AsType[silenceError](err); ok {
		return silence
	}
	if client.IsErrConnectionFailed(err) {
		cause := err // the innermost error is the reason: "permission denied", "connection refused"
		for next := cause; next != nil; next = errors.Unwrap(next) {
			cause = next
		}
		if sys, ok := errors.AsType[syscall.Errno](err); ok {
			cause = sys
		} else if strings.HasPrefix(cause.Error(), "Cannot connect to the Docker daemon") {
			cause = errors.New("it isn't running") // the client's text repeats the address
		}
		//lint:ignore ST1005 Docker is a name
		return fmt.Errorf("Docker does not answer at %s: %w", r.docker().DaemonHost(), cause)
	}
	const prefix = "Error response from daemon: "
	if text := err.Error(); strings.HasPrefix(text, prefix) {
		return reworded{strings.TrimPrefix(text, prefix), err}
	}
	return err
}

// reworded is an error with another text.
type reworded struct {
	text  string
	cause error
}

func (e reworded) Error() string { return e.text }
func (e reworded) Unwrap() error { return e.cause }

// absent reports whether err means that a container, image, network or volume doesn't exist.
func absent(err error) bool { return cerrdefs.IsNotFound(err) }
