package clusterapi

import (
	"context"
	"log/slog"
	"os"
	"sync"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/rollout"
	"orch/engine/dispatch/tunnel"
	"orch/engine/membership/enroll"
	"orch/engine/monitor/event"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// Store is the part of the replicated state that handlers need.
type Store interface {
	Propose(context.Context, *api.Command) (state.Result, error)
	View() state.View
	Leader() (id, address string)
}

// Nodes sends queries to nodes.
type Nodes = draft.Nodes

// Watcher reports changes of the state.
type Watcher = draft.Watcher

// Evaluator turns a bundle into a spec, in another process.
type Evaluator = draft.Evaluator

// LogSource reads the logs of tasks, given by node, and the access logs of nodes.
type LogSource interface {
	// AwaitConnected waits until a node is connected, and reports whether it is before ctx ends.
	AwaitConnected(ctx context.Context, node string) bool
	Logs(ctx context.Context, byNode map[string][]string, ask *api.LogRequest, emit func(*api.LogBatch) error) error
}

// Engines is the cluster's engines, as this engine knows them.
type Engines interface {
	Engines() []*api.EngineStatus
	MayLeave(node string) error
	// Unfit returns why engines can't do their work, by node id.
	Unfit() map[string]string
	// Failed reports whether this engine's host caused an error, so that the request can be retried
	// with another engine, which will lead if it can.
	Failed(error) bool
}

// Server implements api.ClusterService. Package access has checked the caller's role. Store, Nodes, Enroll and Notify
// must go through an audit.Gate, which gives each change its audit entry.
type Server struct {
	Store     Store
	Watch     func() Watcher
	Evaluator Evaluator
	Strategy  rollout.Strategy
	LogSource LogSource
	Nodes     Nodes
	Key       seal.Key
	History   *event.Ring
	Version   string
	Enroll    *enroll.Server
	Engines   Engines
	Images    Images
	NodeID    string // of this engine
	Tunnels   *tunnel.Exchange
	Metrics   func(context.Context) ([]byte, error)                 // returns this engine's metrics as text
	Notify    func(context.Context, *api.Webhook, *api.Event) error // sends a webhook an event; nil: it can't
	Logger    *slog.Logger
	// Condition, if set, adds the condition of this engine to the response of Info.
	Condition func(*api.InfoResponse)
	// Followed, if set, returns how far the nodes have applied the endpoint table.
	Followed func() state.Followed
	// Scaling returns how the count of a service with autoscale is decided. history adds the record of its load.
	Scaling func(svc *api.Service, history bool) *api.GetScalingResponse
	// NoteEntered keeps a service with autoscale, given by id, awake while an operator opens a tunnel to it.
	NoteEntered func(service string)

	links     links
	releasing sync.Mutex // held while a command whose checks depend on other stacks is checked and committed

	targeting sync.Mutex // held while a backup target is tested and stored
}

// propose commits a command. It returns refusals with the code that clients act on. It first checks that the caller may
// change the command's stack and data, so handlers needn't.
func (s *Server) propose(ctx context.Context, c *api.Command) (state.Result, error) {
	// Two stacks must not both pass the check for the same port, so such commands take turns (see claims.go).
	if isClaiming(c) {
		s.releasing.Lock()
		defer s.releasing.Unlock()
		if err := ctx.Err(); err != nil {
			return state.Result{}, withErrorCode(err)
		}
		ctx = context.WithoutCancel(ctx) // the next check must see the outcome, even if this caller hangs up
	}
	v := s.Store.View()
	if err := access.MayPropose(v, ca.From(ctx), c); err != nil {
		return state.Result{}, err
	}
	if err := mayChangeData(ctx, v, c); err != nil {
		return state.Result{}, err
	}
	if err := s.checkClaims(ctx, v, c); err != nil {
		return state.Result{}, err
	}
	c.Time = timestamppb.Now()
	r, err := s.Store.Propose(ctx, c)
	if err != nil {
		return r, withErrorCode(err)
	}
	return r, nil
}

// mayChange returns an error if the caller may only change other stacks. The stack "" stands for what belongs to the
// whole cluster. propose checks the same, but a handler has to call this earlier if its errors could reveal something
// about the value of a secret.
func (s *Server) mayChange(ctx context.Context, stack string) error {
	return access.MayChange(s.Store.View(), ca.From(ctx), stack)
}

// respond returns a handler's results: the message, or only the error if there is one.
func respond[T any](message *T, err error) (*connect.Response[T], error) {
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(message), nil
}

// Info returns the status of the cluster and its engines.
func (s *Server) Info(
	ctx context.Context, _ *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	v := s.Store.View()
	leader, _ := s.Store.Leader()
	c := proto.CloneOf(v.Cluster())
	if c != nil { // leave out the keys, and what isn't part of the status
		c.Trust = nil
		c.UnlockKey = nil
		c.Removed = nil
		c.Login = nil
	}
	info := &api.InfoResponse{
		Cluster: c, Leader: leader, Version: s.Version, AppliedIndex: v.Index(), Pid: int32(os.Getpid()),
		Engines: s.Engines.Engines(), Trust: enroll.Progress(v), Autolock: len(v.Cluster().GetUnlockKey()) > 0,
		NodeId: s.NodeID, Role: roleOf(v, ca.From(ctx)),
	}
	if id := ca.From(ctx); !id.Local {
		info.Stacks = v.Operator(id.ID).GetStacks()
		info.MaxTtl = v.Allowance(holderOf(ctx, v)).GetTtl()
	}
	if s.Condition != nil {
		s.Condition(info)
	}
	return connect.NewResponse(info), nil
}

// roleOf returns the role of an operator.
func roleOf(v state.View, id ca.Identity) string {
	if id.Local {
		return api.RoleAdmin
	}
	return v.Operator(id.ID).GetRole()
}
