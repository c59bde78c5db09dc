package simulated

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"orch/agent/session"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/ca"
	"orch/engine/wake"
)

// Agents admits n nodes to a cluster, and runs their agents until ctx ends. The engine at the address leads.
// They all connect at once, as after a change of the leader.
func Agents(
	ctx context.Context, client apiconnect.ClusterServiceClient, engine string, n int, work *sync.WaitGroup,
) error {
	var joins errgroup.Group
	joins.SetLimit(joinAtOnce)
	admitted := make(chan struct{})
	defer close(admitted)
	start := func(run func()) { work.Go(func() { <-admitted; run() }) }
	for i := range n {
		joins.Go(func() error { return agent(ctx, client, engine, fmt.Sprintf("node-%05d", i), start) })
	}
	return joins.Wait()
}

// joinAtOnce is enough for the engine to write several to its log at once.
const joinAtOnce = 64

func agent(
	ctx context.Context, client apiconnect.ClusterServiceClient, engine, id string, start func(func()),
) error {
	key, err := ca.NewKey()
	if err != nil {
		return err
	}
	csr, err := ca.Request(key)
	if err != nil {
		return err
	}
	r, err := client.Admit(ctx, connect.NewRequest(&api.AdmitRequest{
		Csr: csr, NodeId: id, Name: id, Role: string(ca.Agent),
	}))
	if err != nil {
		return err
	}
	w, err := ca.NewWallet(ca.Credentials{Key: key, Certificate: r.Msg.Certificate, Roots: r.Msg.Roots})
	if err != nil {
		return err
	}
	h := &http.Client{Transport: &http.Transport{TLSClientConfig: w.Client(ca.ProtoHTTP), ForceAttemptHTTP2: true}}
	start(func() {
		_ = session.Run(ctx, session.Config{ // it only ends with ctx
			NodeID: id, Name: id, Client: h, Engines: func() []string { return []string{engine} },
			Worker: &worker{}, Network: &network{}, Logger: slog.New(slog.DiscardHandler),
			Facts: session.NewFacts(&api.NodeFacts{
				Hostname: id, CpusMilli: 64_000, Memory: 64 << 30,
				Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeProcess}},
			}),
		})
	})
	return nil
}

// worker is that of an agent without runtimes: its tasks run at once.
type worker struct {
	mu      sync.Mutex
	pending []*api.TaskStatus
	changed wake.Signal
}

func (w *worker) Assign(m *api.Assignments) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, as := range m.Tasks {
		s := &api.TaskStatus{TaskId: as.TaskId, State: api.TaskState_TASK_STATE_RUNNING, Ready: true}
		if as.Desired == api.TaskDesired_TASK_DESIRED_STOP {
			s.State, s.Ready = api.TaskState_TASK_STATE_STOPPED, false
		}
		w.pending = append(w.pending, s)
	}
	w.changed.Set()
}

func (w *worker) Statuses() []*api.TaskStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := w.pending
	w.pending = nil
	return all
}

func (w *worker) All() []*api.TaskStatus   { return w.Statuses() }
func (w *worker) Changed() <-chan struct{} { return w.changed.C() }

func (w *worker) Exec(context.Context, string, []string) (int, string, error) {
	return -1, "", errors.New("simulated tasks can't run commands")
}

func (w *worker) Logs(context.Context, *api.LogRequest, func(*api.LogBatch) error) error { return nil }

// network applies the endpoint table at once.
type network struct {
	mu      sync.Mutex
	epoch   uint64
	changed wake.Signal
}

func (n *network) Follow(m *api.Endpoints) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.epoch = m.Epoch
	n.changed.Set()
}

func (n *network) Followed() *api.Followed {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &api.Followed{Epoch: n.epoch}
}

func (n *network) Changed() <-chan struct{} { return n.changed.C() }
