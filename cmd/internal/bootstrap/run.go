package bootstrap

import (
	"context"
	"fmt"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// Result is the outcome of Run, Upgrade or Reset.
type Result struct {
	Findings  []Finding
	Plans     []HostPlan // in the inventory's order; with DryRun, what would be done
	Failed    []*Host    // those that aren't nodes as their lines want
	Changed   int        // number of hosts that were changed
	Cluster   string     // its name; empty if it could not be created
	Left      []string   // ids of the clusters that engines have left, after Reset
	Rehearsal bool       // they have left a rehearsal, whose id is that of the real cluster

	// MissingFlags are the flags without which Reset has refused all hosts in Failed, as they are typed in a shell.
	MissingFlags string
}

// HostPlan has the steps for a host.
type HostPlan struct {
	Host string `json:"host"`
	Role string `json:"role"`
	Ops  []Op   `json:"ops"`
}

// run is one Run, Upgrade or Reset.
type run struct {
	*Options
	all            []*HostState
	id             string // of the cluster; empty: it doesn't exist yet
	isNameExplicit bool   // the operator has set Options.Cluster
	// leaderless is why the cluster had no leader before anything was changed; nil: it had one, or doesn't exist yet.
	leaderless error
	restored   *datadir.Restored // nil: the cluster isn't from a backup

	joinsRehearsal bool // Options.Join is a rehearsal

	rolling sync.RWMutex // held while an engine restarts, and for reading while a node is changed
	// restarting is the engine that hasn't been seen up since its start, or nil. It is guarded by rolling.
	restarting *HostState

	reporting sync.Mutex // held while Report runs

	mu     sync.Mutex // guards the fields below
	client Cluster
	failed map[*Host]error
}

// Run makes the hosts nodes of one cluster. Failures of single hosts are in the
// result; an error means that there is no cluster.
func Run(ctx context.Context, o Options) (*Result, error) {
	r, err := newRun(&o)
	if err != nil {
		return nil, err
	}
	defer r.disconnect()

	if err := r.survey(ctx); err != nil {
		return nil, err
	}
	findings, strangers := r.checkHosts(ctx)
	result := &Result{Findings: findings}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if o.Findings != nil {
		o.Findings(result.Findings)
	}
	good := healthy(r.all, result.Findings)
	first, err := r.chooseFounder(good, strangers)
	if err != nil {
		result.Failed = o.Hosts
		return result, err
	}
	stopped, err := r.checkQuorum(good)
	if err != nil {
		return nil, err
	}
	if err := r.announce(first); err != nil {
		return nil, err
	}

	var nodes map[string]*api.Node
	hasLeader := first == nil && len(stopped) == 0
	if hasLeader {
		nodes = r.knownNodes(ctx)
	}
	plans := r.plans(good, first, nodes)
	for _, s := range good {
		result.Plans = append(result.Plans, HostPlan{s.Name, s.Role, plans[s]})
	}
	if o.DryRun {
		result.Failed = r.failures()
		return result, nil
	}

	err = r.execute(ctx, good, stopped, first, plans)
	result.Changed = r.countChanged(good, plans)
	result.Failed = r.failures()
	wasCreated := first != nil && r.failed[first.Host] == nil
	if r.id != "" || wasCreated {
		result.Cluster = r.Cluster
	}
	return result, err
}

// announce tells the operator that a cluster is about to be created or restored. first is nil if the cluster exists.
func (r *run) announce(first *HostState) error {
	if r.Restore == nil {
		if first != nil {
			r.say(Event{State: EventNote, Text: fmt.Sprintf("The hosts will form the new cluster %q.", r.Cluster)})
		}
		return nil
	}
	if first == nil { // checkRestored has made sure that the cluster is from this backup
		r.say(Event{State: EventNote, Text: "Continuing the restore of " + r.restored.At.Format(time.RFC3339) + "."})
		return nil
	}
	if r.Restore.Begin != nil {
		return r.Restore.Begin()
	}
	return nil
}

// countChanged returns how many of the hosts had something to do, and did it. No host may still be at work.
func (r *run) countChanged(hosts []*HostState, plans map[*HostState][]Op) int {
	changed := 0
	for _, s := range hosts {
		if len(plans[s]) > 0 && r.failed[s.Host] == nil {
			changed++
		}
	}
	return changed
}

func newRun(o *Options) (*run, error) {
	r := &run{Options: o, isNameExplicit: o.Cluster != "", failed: map[*Host]error{}}
	if err := o.defaults(); err != nil {
		return nil, err
	}
	if o.SudoPassword != nil {
		o.SudoPassword = sync.OnceValues(o.SudoPassword)
	}
	for _, h := range o.Hosts {
		r.all = append(r.all, &HostState{Host: h})
	}
	return r, nil
}

func (r *run) disconnect() {
	for _, s := range r.all {
		if s.shell != nil {
			s.shell.Close()
		}
	}
}

// say reports an event.
func (r *run) say(e Event) {
	r.reporting.Lock()
	defer r.reporting.Unlock()
	r.Report(e)
}

// fail keeps the first error of a host.
func (r *run) fail(h *Host, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.failed[h] == nil {
		r.failed[h] = err
	}
}

// failures returns the hosts that failed, in the inventory's order.
func (r *run) failures() []*Host {
	r.mu.Lock()
	defer r.mu.Unlock()
	var failed []*Host
	for _, h := range r.Hosts {
		if r.failed[h] != nil {
			failed = append(failed, h)
		}
	}
	return failed
}

// knownNodes returns the cluster's nodes by id, or none if it doesn't respond. The steps that need it then report why.
func (r *run) knownNodes(ctx context.Context) map[string]*api.Node {
	c, err := r.cluster(ctx, electionTimeout)
	if err != nil {
		return nil
	}
	nodes, _ := nodesByID(ctx, c)
	return nodes
}

// plans returns the steps of each host, and sets HostState.removed. nodes is empty if the cluster couldn't be asked.
func (r *run) plans(good []*HostState, first *HostState, nodes map[string]*api.Node) map[*HostState][]Op {
	plans := map[*HostState][]Op{}
	for _, s := range good {
		id := s.Facts.nodeID()
		// A running daemon leaves by itself when its node is removed. A stopped one still looks like a member, so its
		// plan has to make it leave before it can join again.
		isStoppedNode := id != "" && !s.Facts.isDaemonUp()
		isUnknownToCluster := len(nodes) > 0 && nodes[id] == nil
		s.removed = isStoppedNode && isUnknownToCluster
		plans[s] = plan(s, r.Options, s == first, nodes[id])
	}
	return plans
}
