// Package transfer does a node's part of the operations on volumes, and exports volumes.
//
// It is level-triggered by the node's orders. As the target of an operation, a node does the work of each step once for
// each row, and retries whatever a retry can help until the orders change. As the source, it serves the target what its
// own orders allow. Files are only touched by child processes, see Main.
package transfer

import (
	"context"
	"log/slog"
	"net"
	"sync"

	"orch/agent/task"
	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/internal/locks"
)

// Keeper has a node's orders and volumes, and reports its work. It is implemented by volume.Keeper.
type Keeper interface {
	Orders() (orders *api.VolumeOrders, replaced <-chan struct{})
	Folder(ctx context.Context, row *api.Volume, generation uint64) (string, error)
	Create(ctx context.Context, row *api.Volume) (folder string, created bool, err error)
	RemoveExternal(ctx context.Context, row *api.Volume) error
	Progress(*api.VolumeWork)
	Ended(*api.VolumeWork)
}

// Config configures a Node.
type Config struct {
	NodeID string
	Dir    string // for what must outlive a pass or the agent
	Keeper Keeper
	// Running returns the tasks whose programs run on this node.
	Running func() []*task.Task
	// Dial opens a connection that the other node passes to its Serve. ctx only bounds the opening.
	Dial   func(ctx context.Context, node string) (net.Conn, error)
	Logger *slog.Logger
}

// Node is a node's part of operations. Its methods are safe for concurrent use.
type Node struct {
	cfg      Config
	run      runner
	claiming locks.Set // by the folder that has the claim; see folderOf
	loop     *follow.Loop[api.VolumeOrders, *step]

	mu     sync.Mutex
	served map[request]*serving
}

type (
	activity  = follow.Work[api.VolumeOrders, *step]
	loopState = follow.State[api.VolumeOrders, *step]
)

// awaited is the group of steps and exports. Their volumes may only be purged or filled again after they have ended.
const awaited = "awaited"

// New returns a node's part of operations.
func New(cfg Config) *Node {
	n := &Node{cfg: cfg, run: runProcess, served: map[request]*serving{}}
	n.loop = follow.New(follow.Config[api.VolumeOrders, *step]{
		Orders: cfg.Keeper.Orders, Do: n.doStep, Tidy: n.tidy,
		Steps: func(orders *api.VolumeOrders) map[string]*activity { return stepsOf(orders, cfg.NodeID) },
	})
	return n
}

// Run follows the orders until ctx ends, and then ends all work.
func (n *Node) Run(ctx context.Context) { n.loop.Run(ctx) }

// Await returns once nothing touches a volume any more that the orders of a log entry, or newer ones, don't allow. It
// returns false if ctx ends first.
func (n *Node) Await(ctx context.Context, index uint64) bool {
	return n.loop.Await(ctx, func(s loopState) bool {
		return s.Orders.GetIndex() >= index && s.Withdrawn(awaited) == nil
	})
}
