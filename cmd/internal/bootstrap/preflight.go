package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
)

// identifyCluster adopts the cluster that most of the hosts are in, unless Options.Join has named one.
func (r *run) identifyCluster() error {
	if r.id != "" {
		return nil
	}
	id, name := clusterOf(r.all)
	r.id = id
	if name == "" || name == r.Cluster {
		return nil
	}
	if r.isNameExplicit {
		return fmt.Errorf("the hosts are already in cluster %q, not %q: omit --cluster, or --reset them first",
			name, r.Cluster)
	}
	r.Cluster = name
	return nil
}

// assignRoles calls AssignRoles with what the probes have found. engines are those of Options.Join.
func (r *run) assignRoles(engines []*api.EngineStatus) (note string, err error) {
	currentRoles := map[int]string{}
	unlisted := engines // the engines that aren't in the inventory
	for i, s := range r.all {
		if !s.Facts.isMemberOf(r.id) {
			continue
		}
		currentRoles[i] = s.Facts.role()
		unlisted = slices.DeleteFunc(unlisted, func(e *api.EngineStatus) bool { return e.NodeId == s.Facts.nodeID() })
	}
	return AssignRoles(r.Hosts, currentRoles, len(unlisted))
}

// survey probes the hosts, finds their cluster and assigns their roles. An error rules out the whole run.
func (r *run) survey(ctx context.Context) error {
	var engines []*api.EngineStatus
	if r.Join != nil {
		info, err := r.Join.Info(ctx)
		if err != nil {
			return fmt.Errorf("cannot reach the cluster to join: %w", err)
		}
		r.id = info.Cluster.GetId()
		r.Cluster = info.Cluster.GetName()
		r.client = r.Join
		r.joinsRehearsal = info.Cluster.GetLineage().GetRehearsal()
		engines = info.Engines
	}
	// This needs no host, so it comes first.
	if err := checkExplicitRoles(r.Hosts, len(engines)); err != nil {
		return err
	}

	if err := r.probeAll(ctx); err != nil {
		return err
	}
	if err := r.identifyCluster(); err != nil {
		return err
	}
	r.restored = restoredOf(r.all, r.id)
	if err := checkRestored(r.all, r.Restore, r.restored); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if err := r.checkRehearsed(); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	note, err := r.assignRoles(engines)
	if err != nil {
		return err
	}

	// refuseDowngrade needs the roles, and has to know whether there is a leader to ask.
	r.leaderless = r.whyNoLeader(ctx)
	if err := r.refuseDowngrade(ctx, r.all); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	if note != "" {
		r.say(Event{State: EventNote, Text: note})
	}
	return nil
}

// checkHosts tests the network between the hosts, returns all findings, and marks the hosts with errors as failed.
// strangers names the hosts that may have a cluster although none was found: see checkStrangers.
func (r *run) checkHosts(ctx context.Context) (findings []Finding, strangers []string) {
	r.resolveAll(ctx)
	reach(ctx, r.all, r.Options)
	each(ctx, r.Parallel, r.all, func(s *HostState) { s.probeFirewall(ctx) })

	findings = append(check(r.all, r.Options, r.id), checkLeftovers(r.all)...)
	if r.id == "" {
		first, _ := r.firstEngine(r.all) // chooseFounder reports it if there is none
		var more []Finding
		more, strangers = checkStrangers(r.all, r.Options, first)
		findings = append(findings, more...)
	}
	for _, f := range findings {
		if f.Error {
			r.fail(f.Host, errors.New(f.Text))
		}
	}
	return findings, strangers
}

// chooseFounder is like firstEngine, but refuses if the run might create a second cluster beside an existing one.
func (r *run) chooseFounder(good []*HostState, strangers []string) (*HostState, error) {
	if len(strangers) > 0 {
		return nil, errStrangers(strangers)
	}
	// A host that has failed the preflight may be an engine of the old cluster.
	if r.Restore != nil && len(good) < len(r.all) {
		return nil, errors.New("nothing was changed: a restore needs all hosts of the inventory; " +
			"fix the errors above, or remove those hosts from it")
	}
	return r.firstEngine(good)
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

// checkExplicitRoles refuses a wrong number of engines before any host is contacted. That is only possible if every
// line has a role and no cluster is joined. Otherwise the number depends on the probes, and AssignRoles checks it.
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

// probeAll connects to all hosts, probes them and reports the cluster that they are in. It only fails after an
// interrupt, which leaves the hosts that were waiting for their turn with neither facts nor an error.
func (r *run) probeAll(ctx context.Context) error {
	each(ctx, r.Parallel, r.all, func(s *HostState) {
		name := s.String() // setName may change it
		r.say(Event{Host: name, Op: OpProbe, State: EventStarted})
		s.Err = r.probeHost(ctx, s)
		if s.Err == nil {
			s.setName()
			r.say(Event{Host: name, Op: OpProbe, State: EventDone})
			return
		}
		r.say(Event{Host: name, Op: OpProbe, State: EventFailed, Text: s.Err.Error()})
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if id, name := clusterOf(r.all); id != "" {
		what := "cluster"
		if record := restoredOf(r.all, id); record != nil && record.Rehearsal {
			what = "a rehearsal of cluster"
		}
		r.say(Event{State: EventNote, Text: fmt.Sprintf("Found %s %q on the hosts.", what, cmp.Or(name, id))})
	}
	return nil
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
