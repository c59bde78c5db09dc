package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"orch/cmd/internal/sshexec"
	"orch/cmd/internal/systemd"
	"orch/cmd/internal/version"
	"orch/engine/api"
)

const defaultDataDir = "/var/lib/orch"

// Options configure Run, Upgrade and Reset. Only Hosts, Dial, Binaries and
// Connect must be set.
type Options struct {
	Hosts []*Host
	// Dial connects to a host and returns the user who is logged in; see
	// sshexec.Dialer.
	Dial func(context.Context, sshexec.Destination) (t sshexec.Transport, user string, err error)
	// Resolve returns the IP addresses of a host as this machine knows them; nil: no public address is guessed.
	Resolve func(context.Context, sshexec.Destination) []netip.Addr
	// SudoPassword asks for the password of sudo. It is called once; nil: there
	// is none.
	SudoPassword func() (string, error)
	// Binaries has orch's binaries, by Go's names of architectures.
	Binaries map[string]*Binary
	// Unavailable has the errors of Installation.Binary for the other architectures. One matters only if
	// a host needs that binary.
	Unavailable map[string]error

	Cluster       string // its name; empty: "orch"
	DataDir       string // empty: /var/lib/orch
	BinDir        string // empty: /usr/local/bin
	Port          int    // the engines'; 0: 4747
	Parallel      int    // how many hosts at a time; 0: 10
	RequireDocker bool
	InstallDocker bool
	InstallRestic bool
	DryRun        bool
	DeleteData    bool // Reset also deletes the volumes and images in Docker
	// Join is the cluster that the hosts join; nil: the one that a host is in
	// already, else a new one.
	Join Cluster
	// Restore is the backup that the cluster comes from; nil: none.
	Restore *Restore

	// Connect returns a client of the cluster that dials a host's socket.
	Connect func(dial func(context.Context) (net.Conn, error)) Cluster
	// Credentials saves an operator's credentials for the cluster with these nodes; sign has the
	// cluster sign a certificate request. Nil: none are saved.
	Credentials func(ctx context.Context, info *api.InfoResponse, nodes []*api.Node, sign Sign) error
	// Report is called with each event, by one goroutine at a time; may be nil.
	Report func(Event)
	// Findings is called with those of preflight, before anything is changed;
	// may be nil.
	Findings func([]Finding)
	// Owner describes this run in the hosts' locks; empty: "orch bootstrap".
	Owner string
	// Patience is how long a host may take to come up; 0: 2 minutes.
	Patience time.Duration
}

// Cluster is the part of the cluster's API that bootstrap needs.
type Cluster interface {
	Admit(context.Context, *api.AdmitRequest) (*api.Membership, error)
	Info(context.Context) (*api.InfoResponse, error)
	Nodes(context.Context) ([]*api.Node, error)
	UpdateNode(context.Context, *api.UpdateNodeRequest) error
	RemoveNode(ctx context.Context, id string) error
}

// Sign adds an operator to the cluster; csr is a certificate request, DER.
type Sign func(ctx context.Context, operator string, csr []byte) (*api.OperatorCredentials, error)

// Binary is orch for one architecture.
type Binary struct {
	Path string
	Sum  string // SHA-256, hex
	Size int64
	// CommandSet is the newest command set that it is known to support; 0: none.
	CommandSet uint32

	build version.Build
}

// States of an operation. A warning doesn't end it; a note belongs to no
// operation.
const (
	EventStarted = "begun"
	EventDone    = "done"
	EventFailed  = "failed"
	EventWarning = "warning"
	EventNote    = "note"
)

// Event is a step of a host or, without one, of all hosts.
type Event struct {
	Host  string `json:"host,omitempty"`
	Op    string `json:"op,omitempty"`
	State string `json:"state"`
	Text  string `json:"text,omitempty"`
}

const unitPath = systemd.Path

func (o *Options) defaults() error {
	o.Cluster = cmp.Or(o.Cluster, "orch")
	o.DataDir = cmp.Or(o.DataDir, defaultDataDir)
	o.BinDir = cmp.Or(o.BinDir, "/usr/local/bin")
	o.Owner = cmp.Or(o.Owner, "orch bootstrap")
	o.Port = cmp.Or(o.Port, 4747)
	if o.Parallel <= 0 {
		o.Parallel = 10
	}
	o.Patience = cmp.Or(o.Patience, 2*time.Minute)
	if o.Report == nil {
		o.Report = func(Event) {}
	}
	// The paths are written into the unit and into scripts without quotes.
	for _, dir := range []string{o.DataDir, o.BinDir} {
		if err := systemd.CheckPath(dir); err != nil {
			return err
		}
	}
	// Reset deletes the data folder with all that is in it, so it must not be one of the system's, such as /var.
	if strings.Count(o.DataDir, "/") < 2 {
		return fmt.Errorf("--data-dir %s: want a folder of its own, such as /var/lib/orch", o.DataDir)
	}
	if len(o.Hosts) == 0 {
		return errors.New("the inventory names no host")
	}
	return nil
}

func (o *Options) binary() string     { return o.BinDir + "/orch" }
func (o *Options) supervisor() string { return o.BinDir + "/orch-supervise" }
func (o *Options) lock() string       { return o.DataDir + ".lock" }
