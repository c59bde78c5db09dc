package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"orch/cmd/internal/sshexec"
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
	all      []*HostState
	id       string // of the cluster; empty: it doesn't exist yet
	explicit bool   // the cluster's name is an option's
	// leaderless is why the cluster had no leader before anything was changed; nil: it had one, or doesn't exist yet.
	leaderless error
	restored   *datadir.Restored // nil: the cluster isn't from a backup

	joinsRehearsal bool // Options.Join is one

	rolling   sync.RWMutex // held while an engine restarts, and for reading while a node is changed
	reporting sync.Mutex   // held while Report runs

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
	var engines []*api.EngineStatus
	if o.Join != nil {
		info, err := o.Join.Info(ctx)
		if err != nil {
			return nil, fmt.Errorf("cannot reach the cluster to join: %w", err)
		}
		r.id, r.Cluster, r.client = info.Cluster.GetId(), info.Cluster.GetName(), o.Join
		engines, r.joinsRehearsal = info.Engines, info.Cluster.GetLineage().GetRehearsal()
	}
	// This needs no host, so it comes first.
	if err := checkExplicitRoles(o.Hosts, len(engines)); err != nil {
		return nil, err
	}
	r.probeAll(ctx)
	if r.id == "" {
		var name string
		r.id, name = clusterOf(r.all)
		switch {
		case name == "" || name == r.Cluster:
		case r.explicit:
			return nil, fmt.Errorf("the hosts are already in cluster %q, not %q: omit --cluster, or --reset them first",
				name, r.Cluster)
		default:
			r.Cluster = name
		}
	}
	r.restored = restoredOf(r.all, r.id)
	if err := cmp.Or(checkRestored(r.all, r.Restore, r.restored), r.checkRehearsed()); err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	is := map[int]string{}
	for i, s := range r.all {
		if id, node, role := s.Facts.member(); id == r.id && id != "" {
			is[i] = role
			engines = slices.DeleteFunc(engines, func(e *api.EngineStatus) bool { return e.NodeId == node })
		}
	}
	note, err := AssignRoles(o.Hosts, is, len(engines))
	if err != nil {
		return nil, err
	}
	r.leaderless = r.whyNoLeader(ctx)
	if err := r.refuseDowngrade(ctx, r.all); err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}
	if note != "" {
		r.say(Event{State: EventNote, Text: note})
	}
	r.resolveAll(ctx)
	reach(ctx, r.all, r.Options)
	each(ctx, r.Parallel, r.all, func(s *HostState) { s.probeFirewall(ctx) })
	result := &Result{Findings: append(check(r.all, r.Options, r.id), checkLeftovers(r.all)...)}
	var strangers []string
	if r.id == "" {
		first, _ := r.firstEngine(r.all)
		found, names := checkStrangers(r.all, r.Options, first)
		result.Findings, strangers = append(result.Findings, found...), names
	}
	for _, f := range result.Findings {
		if f.Error {
			r.fail(f.Host, errors.New(f.Text))
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if o.Findings != nil {
		o.Findings(result.Findings)
	}
	good := healthy(r.all, result.Findings)
	first, err := r.firstEngine(good)
	switch {
	case len(strangers) > 0:
		err = errStrangers(strangers)
	case r.Restore != nil && len(good) < len(r.all): // one of the others may be an engine of the old cluster
		err = errors.New("nothing was changed: a restore needs all hosts of the inventory; " +
			"fix the errors above, or remove those hosts from it")
	}
	if err != nil {
		result.Failed = o.Hosts
		return result, err
	}
	stopped, err := r.checkQuorum(good)
	if err != nil {
		return nil, err
	}
	switch {
	case r.Restore != nil && first == nil:
		r.say(Event{State: EventNote, Text: "Continuing the restore of " + r.restored.At.Format(time.RFC3339) + "."})
	case r.Restore != nil && r.Restore.Begin != nil:
		if err := r.Restore.Begin(); err != nil {
			return nil, err
		}
	case r.Restore == nil && first != nil:
		r.say(Event{State: EventNote, Text: fmt.Sprintf("The hosts will form the new cluster %q.", r.Cluster)})
	}
	plans := r.plans(ctx, good, first, first == nil && stopped == nil)
	for _, s := range good {
		result.Plans = append(result.Plans, HostPlan{s.Name, s.Role, plans[s]})
	}
	if o.DryRun {
		result.Failed = r.failures()
		return result, nil
	}
	err = r.execute(ctx, good, stopped, first, plans)
	for _, s := range good {
		if len(plans[s]) > 0 && r.failed[s.Host] == nil {
			result.Changed++
		}
	}
	result.Failed = r.failures()
	if r.id != "" || first != nil && r.failed[first.Host] == nil {
		result.Cluster = r.Cluster
	}
	return result, err
}

func newRun(o *Options) (*run, error) {
	r := &run{Options: o, explicit: o.Cluster != "", failed: map[*Host]error{}}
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

// checkExplicitRoles returns the error that AssignRoles will return if all lines have a role.
func checkExplicitRoles(hosts []*Host, others int) error {
	if others > 0 || slices.ContainsFunc(hosts, func(h *Host) bool { return h.Role == "" }) {
		return nil // the others may be engines already
	}
	engines := 0
	for _, h := range hosts {
		if h.Role == api.RoleEngine {
			engines++
		}
	}
	return checkEngineCount(engines)
}

// probeAll connects to all hosts, probes them and reports the cluster that they are in.
func (r *run) probeAll(ctx context.Context) {
	each(ctx, r.Parallel, r.all, func(s *HostState) {
		name := s.String() // setName may change it
		r.say(Event{Host: name, Op: OpProbe, State: EventStarted})
		if s.Err = r.probeHost(ctx, s); s.Err == nil {
			s.setName()
			r.say(Event{Host: name, Op: OpProbe, State: EventDone})
			return
		}
		r.say(Event{Host: name, Op: OpProbe, State: EventFailed, Text: s.Err.Error()})
	})
	if id, name := clusterOf(r.all); id != "" {
		what := "cluster"
		if record := restoredOf(r.all, id); record != nil && record.Rehearsal {
			what = "a rehearsal of cluster"
		}
		r.say(Event{State: EventNote, Text: fmt.Sprintf("Found %s %q on the hosts.", what, cmp.Or(name, id))})
	}
}

func (r *run) probeHost(ctx context.Context, s *HostState) error {
	t, user, err := r.Dial(ctx, s.Destination)
	if err != nil {
		return err
	}
	if s.shell, err = sshexec.Root(ctx, t, user, r.SudoPassword); err != nil {
		s.mayRunOrch = mayRunOrch(ctx, t, r.Options)
		t.Close()
		return err
	}
	s.Facts, err = probe(ctx, s.shell, r.Options)
	return err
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

// firstEngine returns the host that a new cluster is created on, or nil if the cluster exists.
func (r *run) firstEngine(good []*HostState) (*HostState, error) {
	if r.id != "" {
		return nil, nil
	}
	if i := slices.IndexFunc(good, func(s *HostState) bool { return s.Role == api.RoleEngine }); i >= 0 {
		return good[i], nil
	}
	return nil, errors.New("no host that should be an engine can be one: " +
		"fix the errors above and run it again; nothing was changed")
}

// plans returns the steps of each host. hasLeader is whether the cluster can be asked for its records of the nodes.
func (r *run) plans(ctx context.Context, good []*HostState, first *HostState, hasLeader bool) map[*HostState][]Op {
	var nodes map[string]*api.Node
	if hasLeader {
		if c, err := r.cluster(ctx, electionTimeout); err == nil {
			nodes, _ = nodesByID(ctx, c) // the steps that need the cluster report why it doesn't answer
		}
	}
	plans := map[*HostState][]Op{}
	for _, s := range good {
		_, id, _ := s.Facts.member()
		s.removed = id != "" && s.Facts.Status == nil && len(nodes) > 0 && nodes[id] == nil
		plans[s] = plan(s, r.Options, s == first, nodes[id])
	}
	return plans
}

// execute executes the plans: on the first engine of a new cluster, or on the stopped engines of one without a quorum,
// then on the others in parallel.
func (r *run) execute(
	ctx context.Context, good, stopped []*HostState, first *HostState, plans map[*HostState][]Op,
) error {
	rest := slices.DeleteFunc(slices.Clone(good), func(s *HostState) bool {
		return s == first || slices.Contains(stopped, s)
	})
	if stopped != nil {
		if err := r.revive(ctx, stopped, plans); err != nil {
			for _, s := range rest {
				r.fail(s.Host, errors.New("the cluster has no quorum"))
			}
			return err
		}
	}
	if first != nil {
		r.host(ctx, first, plans[first])
		if err := r.failed[first.Host]; err != nil {
			for _, s := range r.all {
				r.fail(s.Host, errors.New("the cluster could not be created"))
			}
			return fmt.Errorf("the cluster could not be created on %s, so no other host can join: %w", first, err)
		}
	}
	each(ctx, r.Parallel, rest, func(s *HostState) { r.host(ctx, s, plans[s]) })
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r.setPublicAddresses(ctx, good, plans)
	return errors.Join(r.credentials(ctx, good), r.finishRestore(ctx)) // the data needs no context
}

// credentials has the caller save an operator's credentials.
func (r *run) credentials(ctx context.Context, good []*HostState) error {
	if r.Credentials == nil || r.Join != nil {
		return nil
	}
	c, err := r.cluster(ctx, r.Patience)
	if err != nil {
		return err
	}
	info, err := c.Info(ctx)
	if err != nil {
		return err
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	sign := func(ctx context.Context, name string, csr []byte) (*api.OperatorCredentials, error) {
		return r.operator(ctx, good, name, csr)
	}
	if err := r.Credentials(ctx, info.Cluster, api.OperatorPeers(nodes), sign); err != nil {
		return fmt.Errorf("the hosts are nodes, but no context could be saved: %w", err)
	}
	return nil
}

// host executes the plan of one host, under its lock.
func (r *run) host(ctx context.Context, s *HostState, ops []Op) {
	if len(ops) == 0 {
		r.say(Event{Host: s.Name, State: EventDone, Text: "nothing to do"})
		return
	}
	(&hostRun{run: r, HostState: s, ops: ops}).execute(ctx)
}

// execute executes the plan and reports its result.
func (h *hostRun) execute(ctx context.Context) {
	if h.ops = slices.DeleteFunc(slices.Clone(h.ops), isPublic); len(h.ops) == 0 {
		return
	}
	if err := h.do(ctx); err != nil {
		h.fail(h.Host, err)
		text := err.Error()
		if log := h.log(ctx); log != "" {
			text += "\n" + log
		}
		h.say(Event{Host: h.Name, Op: h.current, State: EventFailed, Text: text})
		return
	}
	var kinds []string
	for _, op := range h.ops {
		kinds = append(kinds, op.Kind)
	}
	h.say(Event{Host: h.Name, State: EventDone, Text: strings.Join(kinds, ", ")})
}
