package simulate

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/rollout"
	"orch/engine/image/refresh"
	"orch/engine/state"
	"orch/engine/volume"
)

// World is a cluster of one leader and fake agents.
type World struct {
	State    *state.State
	Strategy rollout.Strategy
	Prober   rollout.Prober
	Now      time.Time
	// IsObserved is as in rollout.World.
	IsObserved func(service string) bool
	// Choose returns the services that a pass plans for; nil: all of them.
	Choose func(state.View, time.Time) []string
	// NextWake goes with Choose. It returns when the next pass is due, also for the services that weren't chosen.
	NextWake func() time.Time
	// Expires has stacks removed when their ttl has passed. Plans leave it unset: they show only the release.
	Expires bool
	// Loops has further loops of the leader, which plans and playbooks' tests don't need.
	Loops []func(state.View, time.Time) ([]*api.Command, time.Time)
	// DraftRefresh returns the release of an automatic refresh; nil: it only replaces the images in the stack's spec.
	DraftRefresh func(*refresh.Step) (*api.Command, error)
	// Planned is called with each pass before its changes are applied.
	Planned func(control.Pass)
	// Proposed is called with each command before it is applied.
	Proposed func(*api.Command)
	// Committed is called after every entry; an error stops the run.
	Committed func(state.View, []state.Delta) error
	// JobsEnd lets tasks of jobs end with exit code 0 once they run.
	JobsEnd bool
	// Quick agents report only the last of the states that a task passes at one instant.
	Quick bool
	// ImageHealth has the health checks that images declare.
	ImageHealth map[string]*api.HealthCheck
	// Fate returns the fate of a task; nil: all tasks work.
	Fate func(*api.Task) Fate
	// Followed returns how far the nodes have applied the endpoint table; nil: they apply it at
	// once.
	Followed func() state.NodeProgress
	// CommandSet is the cluster's; 0: the newest.
	CommandSet uint32
	// Entries is how many entries were committed.
	Entries int
	// Data has the sizes of volumes and folders, by their ids.
	Data map[string]Data
	// Link is how many bytes per second get from one node to another; 0: 100 MiB.
	Link uint64
	// Witness is told what happens on the disks; it may be nil.
	Witness Witness

	index   uint64            // of the newest entry
	origin  *state.View       // the cluster that the world is a copy of; nil: none
	agents  map[string]*agent // by node id
	disks   map[string]*disk  // by node name
	targets targets

	registry  registry  // see registry.go
	refreshes refreshes // see refresh.go

	removedNodes  map[string]bool // by id; the cluster forgets them after a while
	hasHadVolumes bool            // the state has had a row of a volume
	copiesCreated int
	writesMade    int

	// Who has work to do, and when.
	controlDue        time.Time       // the control loop's next pass
	loopsDue          time.Time       // the earliest of the leader's other loops
	needsTurn         map[string]bool // by node id; see turns.go
	needsElection     map[string]bool // by service id; see role.go
	skipsServingTasks bool            // nothing fails in the world of a plan, so agents needn't look at those tasks

	// What a test has injected.
	holds        map[string]api.TaskState // see Hold; by prefix of task ids
	brokenImages map[string]breakage      // see Break
	hostFaults   map[string]string        // see HostFault; by node id
	fixedRoles   map[roleKey][]string     // see SetRole; the slots that have each role

	historiesStall bool // see StallHistories
}

// Epoch is when the time of a new world starts: at noon of a Tuesday.
var Epoch = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// New returns a cluster without nodes, at Epoch.
func New() *World {
	return withCluster(&api.Cluster{Id: "c", Version: state.CommandSet, VolumesRecorded: true})
}

// NewOlder is like New for a cluster of an older command set, which lasts until Upgrade.
func NewOlder(set uint32) *World {
	w := withCluster(&api.Cluster{Id: "c", Version: set})
	w.CommandSet = set
	return w
}

func withCluster(c *api.Cluster) *World {
	w := empty(Epoch)
	if err := w.commit(&api.Command{Kind: &api.Command_PutCluster{PutCluster: c}}); err != nil {
		panic(err)
	}
	return w
}

func empty(now time.Time) *World {
	return &World{
		State: state.New(), Now: now, Data: map[string]Data{},
		agents: map[string]*agent{}, disks: map[string]*disk{},
		needsTurn: map[string]bool{}, needsElection: map[string]bool{},
		holds: map[string]api.TaskState{}, brokenImages: map[string]breakage{},
		hostFaults: map[string]string{}, fixedRoles: map[roleKey][]string{},
	}
}

// Propose commits a command at once. An error from w.Committed comes after the command has been applied, and with its
// result.
func (w *World) Propose(c *api.Command) (state.Result, error) {
	if c.Time == nil {
		c.Time = timestamppb.New(w.Now)
	}
	c.Version = cmp.Or(c.Version, w.CommandSet, state.CommandSet)
	c = state.ForSet(c, c.Version) // an older cluster gets sentences instead of phrases
	if w.Proposed != nil {
		w.Proposed(c)
	}
	w.index++
	w.Entries++
	r := w.State.Apply(w.index, c)
	if r.Err != nil {
		return r, r.Err
	}
	w.dropAgents(r.Deltas)
	w.giveTurns(r.Deltas)
	w.noteBackups(r.Deltas)
	w.refreshes.note(r.Deltas)
	if w.Committed != nil {
		return r, w.Committed(w.State.View(), r.Deltas)
	}
	return r, nil
}

// commit is Propose for callers that don't need the result.
func (w *World) commit(c *api.Command) error {
	_, err := w.Propose(c)
	return err
}

// KillLeader drops everything that isn't in the log: a new engine continues from the old one's
// snapshot.
func (w *World) KillLeader() error {
	var snapshot bytes.Buffer
	if err := w.State.View().WriteRaftSnapshot(&snapshot); err != nil {
		return err
	}
	for _, a := range w.agents {
		// The new leader has no reports of volumes, so each agent that has had orders reports again.
		if a.volumes.orders != nil {
			a.reconnect(w)
		}
	}
	w.targets.forgetLeader()
	w.refreshes = refreshes{}
	w.State = state.New()
	return w.State.Restore(&snapshot)
}

func sortedKeys[T any](m map[string]T) []string { return slices.Sorted(maps.Keys(m)) }

// Duration returns d as specs hold it.
func Duration(d time.Duration) *durationpb.Duration { return durationpb.New(d) }

// changeVolumes commits a change, which may be nil.
func (w *World) changeVolumes(c *api.ChangeVolumes) error {
	if c == nil {
		return nil
	}
	return w.commit(volume.Command(c))
}

// Upgrade raises the command set of the cluster to the newest.
func (w *World) Upgrade() error {
	w.CommandSet = 0
	raise := &api.SetCluster{Version: state.CommandSet}
	return w.commit(&api.Command{Kind: &api.Command_SetCluster{SetCluster: raise}})
}

// putInMap stores a value in a map that may be nil: most agents never need theirs.
func putInMap[T any](m *map[string]T, key string, value T) {
	if *m == nil {
		*m = map[string]T{}
	}
	(*m)[key] = value
}
