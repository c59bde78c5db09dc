// Package volume is what an agent knows about volumes. Its Keeper has the rows that the engine sends, reports what the
// node holds, keeps tasks from starting without their data, and deletes what the rows tell it to.
//
// A row is the engine's record of a volume, and the orders are the rows that concern this node. A mark identifies a
// folder on this host, so that one which was deleted and created again isn't taken for the original. A generation is
// one copy of a managed volume's data: moves, imports and restores each fill a new one.
package volume

import (
	"context"
	"log/slog"
	"sync"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Runtime is a runtime that has volumes. Its methods are safe for concurrent use.
type Runtime interface {
	Name() string
	// Volumes returns all volumes, including ones that the cluster does not own.
	Volumes(context.Context) ([]task.Volume, error)
	// CreateVolume creates a volume unless it exists: a generation of a managed one, or without an ID the one at Place.
	CreateVolume(context.Context, task.Volume) error
	// RemoveVolume deletes a volume that Volumes returned. It fails if a running task uses the volume.
	RemoveVolume(context.Context, task.Volume) error
	// SharesFiles reports whether the paths that tasks bind are those that this process sees.
	SharesFiles(context.Context) (bool, error)
}

// Config is the configuration of a Keeper.
type Config struct {
	NodeID   string
	Runtimes []Runtime
	File     string // remembers which copies were replaced; empty: they are forgotten when the agent ends
	// ReadFoldersFile remembers which folders that tasks only read have had files; empty: like File.
	ReadFoldersFile string
	// Running, if set, returns the tasks that run on the node.
	Running func() []*task.Task
	// Usable, if set, reports whether a runtime is known to work. Queries leave out those that don't.
	Usable func(runtime string) bool
	// BeforePurge, if set, waits until no copy touches what the orders with an index purge. It returns false if the
	// context ends first.
	BeforePurge func(ctx context.Context, index uint64) bool
	Logger      *slog.Logger
}

// Keeper keeps the volumes of one node. It is safe for concurrent use.
type Keeper struct {
	cfg     Config
	stores  []*store
	busy    locks.Set   // by "volume ID" while one is created or deleted, and by "folder PATH" while one is read
	changed wake.Signal // the result of Report may have changed
	unsaved wake.Signal // replacements have changed
	damage  error       // why Config.File couldn't be read; nil: it could

	readFolders *readFolders

	mu        sync.Mutex // never held during a call to a runtime or to the file system
	orders    *api.VolumeOrders
	replaced  chan struct{} // closed when orders is replaced
	unordered bool          // an engine has said that it sends no orders
	ended     map[string]*api.VolumeWork
	progress  map[string]*api.VolumeWork // like ended, by the key of the row

	replacements volumeorders.Replacements
}

// store is a runtime with the state of its loops.
type store struct {
	Runtime
	stale wake.Signal // it is to be scanned
	dirty wake.Signal // it has something to purge

	// Keeper.mu guards these:
	scanned *api.VolumeOrders // that its last scan began with; nil: that scan failed
	held    []*api.HostVolume
}

// New returns a keeper, which Run starts.
func New(cfg Config) *Keeper {
	k := &Keeper{
		cfg: cfg, replaced: make(chan struct{}), readFolders: loadReadFolders(cfg.ReadFoldersFile),
		ended: map[string]*api.VolumeWork{}, progress: map[string]*api.VolumeWork{},
	}
	for _, r := range cfg.Runtimes {
		k.stores = append(k.stores, &store{Runtime: r})
	}
	if cfg.File != "" {
		k.replacements, k.damage = loadReplacements(cfg.File)
	}
	return k
}

// Run scans and purges until ctx ends. Each runtime has its own loops, so one that hangs delays no other.
func (k *Keeper) Run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	if k.cfg.File != "" && k.damage == nil { // Overwriting a damaged file would hide that its content is lost.
		work.Go(func() { k.saveLoop(ctx) })
	}
	for _, s := range k.stores {
		work.Go(func() { k.scanLoop(ctx, s) })
		work.Go(func() { k.purgeLoop(ctx, s) })
	}
}

// Follow replaces the orders. nil says that the engine sends none; earlier ones stay in effect then.
func (k *Keeper) Follow(orders *api.VolumeOrders) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if orders == nil {
		k.unordered = true
		return
	}
	k.orders = orders
	close(k.replaced)
	k.replaced = make(chan struct{})
	k.dropWork()
	k.remember(k.replacements.After(k.rows(orders)))
	k.Rescan()
}

// Orders returns the newest orders, or nil, and a channel that is closed when they are replaced.
func (k *Keeper) Orders() (orders *api.VolumeOrders, replaced <-chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.orders, k.replaced
}

// Rescan has the keeper look at the node's volumes soon, and report what has changed. It doesn't block.
func (k *Keeper) Rescan() {
	for _, s := range k.stores {
		s.stale.Set()
	}
}

func (k *Keeper) rows(orders *api.VolumeOrders) volumeorders.Rows {
	return volumeorders.Rows{Node: k.cfg.NodeID, All: orders.GetVolumes()}
}

// store returns the runtime with a name, or nil.
func (k *Keeper) store(name string) *store {
	for _, s := range k.stores {
		if s.Name() == name {
			return s
		}
	}
	return nil
}
