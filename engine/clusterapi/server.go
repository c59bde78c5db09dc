package clusterapi

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/rollout"
	"orch/engine/dispatch/tunnel"
	"orch/engine/image/refresh"
	"orch/engine/membership/enroll"
	"orch/engine/monitor/event"
	"orch/engine/security/seal"
	"orch/engine/spec"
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
	// PrepareToLeave returns an error if the other engines need a node for their quorum. If that node leads, it hands
	// over, and the error has the request repeated at its successor.
	PrepareToLeave(node string) error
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
	Followed func() state.NodeProgress
	// Review judges the requests to a rollout's new version, as reviewloop.Loop.Check does. It may be nil.
	Review func(context.Context, *api.Rollout) (found *api.Regression, servesSince time.Time)
	// Scaling returns how the count of a service with autoscale is decided. history adds the record of its load.
	Scaling func(svc *api.Service, history bool) *api.GetScalingResponse
	// Standings says whether the images of a stack are up to date. If it is nil, this leader has checked no tag.
	Standings func(v state.View, stack string) []*api.ImageStanding
	// Refusals returns the automatic refreshes that couldn't be made into a release. It may be nil.
	Refusals func() refresh.Refusals
	// NoteTunnel keeps a service with autoscale, given by id, awake while an operator opens a tunnel to it.
	NoteTunnel func(service string)
	// Spans asks a task, given by id, for the spans of the history that it writes. If it is nil, no history responds.
	Spans func(ctx context.Context, task string, h spec.History) ([]*api.HistorySpan, error)
	// StateBackupProgress, if set, returns the progress of a run for the cluster's state, or nil.
	StateBackupProgress func(*api.BackupRun) *api.BackupWork

	links    links
	claimsMu sync.Mutex // held from the check of a command's claims until its commit
	// testingTarget is held while a backup target is tested and stored. A deletion doesn't wait for a slow test: the
	// test's CheckSince notices it.
	testingTarget sync.Mutex
}

// respond returns a handler's results: the message, or only the error if there is one.
func respond[T any](message *T, err error) (*connect.Response[T], error) {
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(message), nil
}
