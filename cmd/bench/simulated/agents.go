package simulated

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"orch/agent/session"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/security/ca"
)

// Fleet is the agents of many nodes. Its methods may be called concurrently.
type Fleet struct {
	mu      sync.Mutex // also guards the workers
	workers []*worker
	watched string               // prefix of the ids of the tasks that Seen is about
	crashed map[string]time.Time // by slot, until it has its next task
	seen    Seen
	synced  map[string]bool // by node

	bytes, connections atomic.Int64
}

// Seen is what the agents have seen.
type Seen struct {
	Synced      int             // nodes whose new session has brought their tasks and endpoint table up to date
	Connections int64           // that were opened
	Assigned    int             // tasks that were sent whole
	Bytes       int64           // sent and received, with TLS
	Updates     int             // partial ones with endpoints
	Endpoints   int             // in all updates
	Touched     int             // tasks that were started or stopped, other than for a crash
	Lags        []time.Duration // from crashes until the next task was assigned
	Missing     int             // crashed tasks that aren't replaced yet
}

// Agents admits n nodes to a cluster, and runs their agents until ctx ends. They all connect at once, as after a change
// of the leader. stack is the one whose tasks Crash and Seen are about.
func Agents(
	ctx context.Context, client apiconnect.ClusterServiceClient, engines []string, n int, stack string,
	work *sync.WaitGroup,
) (*Fleet, error) {
	f := &Fleet{watched: stack + "/", crashed: map[string]time.Time{}, synced: map[string]bool{}}
	var joins errgroup.Group
	joins.SetLimit(joinAtOnce)
	all := make([]session.Config, n)
	for i := range all {
		w := &worker{fleet: f, tasks: map[string]*api.TaskStatus{}}
		f.workers = append(f.workers, w)
		id := fmt.Sprintf("node-%05d", i)
		all[i] = session.Config{
			NodeID: id, Name: id, Engines: func() []string { return engines },
			Worker: w, Network: &network{fleet: f, node: id}, Unpack: f.unpack, Logger: slog.New(slog.DiscardHandler),
			Answer: answer,
			Facts: session.NewFacts(&api.NodeFacts{
				Hostname: id, CpusMilli: 64_000, Memory: 64 << 30, CommandSet: api.CommandSet,
				Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeProcess}, {Name: api.RuntimeDocker}},
			}),
		}
		joins.Go(func() (err error) {
			all[i].Client, err = f.admit(ctx, client, id)
			return err
		})
	}
	if err := joins.Wait(); err != nil {
		return nil, err
	}
	for _, c := range all {
		work.Go(func() { _ = session.Run(ctx, c) }) // it only ends with ctx
	}
	return f, nil
}

// joinAtOnce is enough for the engine to write several to its log at once.
const joinAtOnce = 64

// admit admits a worker, and returns a client with its certificate.
func (f *Fleet) admit(ctx context.Context, client apiconnect.ClusterServiceClient, id string) (*http.Client, error) {
	key, err := ca.NewKey()
	if err != nil {
		return nil, err
	}
	csr, err := ca.Request(key)
	if err != nil {
		return nil, err
	}
	r, err := client.Admit(ctx, connect.NewRequest(&api.AdmitRequest{
		Csr: csr, NodeId: id, Name: id, Role: string(ca.Agent),
	}))
	if err != nil {
		return nil, err
	}
	w, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: r.Msg.Certificate, Roots: r.Msg.Roots})
	if err != nil {
		return nil, err
	}
	return &http.Client{Transport: &http.Transport{
		TLSClientConfig: w.Client(ca.ProtoHTTP), ForceAttemptHTTP2: true, DialContext: f.dial,
		HTTP2: &http.HTTP2Config{SendPingTimeout: api.PingAfter},
	}}, nil
}

// Seen returns what the agents have seen since the last reset.
func (f *Fleet) Seen(reset bool) Seen {
	f.mu.Lock()
	defer f.mu.Unlock()
	seen := f.seen
	seen.Missing = len(f.crashed)
	seen.Synced = len(f.synced)
	seen.Bytes = f.bytes.Load()
	seen.Connections = f.connections.Load()
	if reset {
		f.connections.Store(0)
		clear(f.synced)
		f.bytes.Store(0)
		f.seen = Seen{}
	}
	return seen
}

// Crash lets a random task fail, if any runs.
func (f *Fleet) Crash() {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := rand.N(len(f.workers))
	for i := range f.workers {
		w := f.workers[(first+i)%len(f.workers)]
		for id, s := range w.tasks {
			if s.Ready && strings.HasPrefix(id, f.watched) {
				slot, _, _ := strings.Cut(id, "#")
				f.crashed[slot] = time.Now()
				w.end(id, api.TaskState_TASK_STATE_FAILED)
				return
			}
		}
	}
}

// note records that a task was started or stopped; f.mu is held.
func (f *Fleet) note(as *api.Assignment) {
	if at, crashed := f.crashed[as.Slot]; crashed {
		f.seen.Lags = append(f.seen.Lags, time.Since(at))
		delete(f.crashed, as.Slot)
	} else if strings.HasPrefix(as.Slot, f.watched) {
		f.seen.Touched++
	}
}
