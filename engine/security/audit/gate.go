package audit

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// Store is the replicated state.
type Store interface {
	Propose(context.Context, *api.Command) (state.Result, error)
	View() state.View
	Leader() (id, address string)
}

// Nodes sends queries to nodes.
type Nodes interface {
	Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error)
	AwaitConnected(ctx context.Context, node string) bool
}

// Gate is the Store and the Nodes that handlers use. It stores a request's audit entry with its first change.
type Gate struct {
	Store
	Nodes

	repeating sync.Mutex // held while a repeated entry is looked for and stored, so that equal ones don't race
}

// ErrReadOnly is wrapped by the error for a change that its method's policy doesn't allow. It is a bug in orch.
var ErrReadOnly = errors.New("may change nothing")

// Propose commits a command for the request in ctx, with its entry unless that is stored already. An Audited command
// only stores the entry.
func (g *Gate) Propose(ctx context.Context, command *api.Command) (state.Result, error) {
	c, ok := ctx.Value(callKey{}).(*call)
	by := ca.From(ctx)
	switch {
	case !ok:
		return state.Result{}, fmt.Errorf("a handler %w without the context of its request", ErrReadOnly)
	case c.policy.GetReports() && (by.Role == ca.Engine || by.Role == ca.Agent):
		return g.Store.Propose(ctx, command) // what nodes report isn't audited
	case c.policy.GetAudit() == nil:
		return state.Result{}, fmt.Errorf("method %s %w, as its policy has no audit", c.procedure, ErrReadOnly)
	}
	// The lock is held during the commit, so that only one of a handler's concurrent commands carries the entry.
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.skipIfRecent {
		g.repeating.Lock()
		defer g.repeating.Unlock()
	}
	v := g.View()
	e := c.entry(v, by)
	if c.needsEntry(v, e) {
		command.Audit = e
	} else if command.GetAudited() != nil {
		return state.Result{}, nil // the command has no other purpose than to carry the entry
	}
	r, err := g.Store.Propose(ctx, command)
	if err == nil { // a refused command leaves no entry
		c.stored = true
	}
	return r, err
}

// needsEntry reports whether the call's next command has to carry its entry e. c.mu is held.
func (c *call) needsEntry(v state.View, e *api.AuditEntry) bool {
	if c.stored {
		return false
	}
	if v.Cluster().GetVersion() < state.KeepsAudit {
		return false // not all engines know audit entries yet
	}
	isRepetition := c.skipIfRecent && isRecent(v, e, time.Now())
	return !isRepetition
}

// Record stores the entry of the request in ctx, before an effect that is not a command. The entry stays even if that
// effect then fails.
func (g *Gate) Record(ctx context.Context) error {
	_, err := g.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_Audited{Audited: &api.Audited{}}})
	if err != nil {
		return fmt.Errorf("cannot write the audit entry: %w", err)
	}
	return nil
}

// Ask sends a query to a node. Unless the query only reads, it stores the entry of the request in ctx first.
func (g *Gate) Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error) {
	if !onlyReads(query) {
		if err := g.Record(ctx); err != nil {
			return nil, err
		}
	}
	return g.Nodes.Ask(ctx, node, query)
}

// onlyReads reports whether a query is known to leave its node as it is.
func onlyReads(query *api.Ask) bool {
	switch q := query.What.(type) {
	case *api.Ask_Traffic, *api.Ask_Check, *api.Ask_Image, *api.Ask_Address, *api.Ask_Usage, *api.Ask_Backups,
		*api.Ask_Logs, *api.Ask_Ports, *api.Ask_Written, *api.Ask_Folder, *api.Ask_Cleanup, *api.Ask_RegistryLogin,
		*api.Ask_Tag, *api.Ask_History, *api.Ask_Clients:
		return true
	case *api.Ask_Images:
		return len(q.Images.GetRemove()) == 0
	case *api.Ask_Volumes: // any field other than these counts as a change
		return proto.Equal(q.Volumes, &api.VolumeQuery{
			Sizes: q.Volumes.GetSizes(), Progress: q.Volumes.GetProgress(), Candidates: q.Volumes.GetCandidates(),
		})
	}
	return false
}

// An entry is recent for recentFor, as long as it is among the newest maxRecent.
const (
	recentFor = 10 * time.Minute
	maxRecent = 200
)

// isRecent reports whether a recent entry says the same as e.
func isRecent(v state.View, e *api.AuditEntry, now time.Time) bool {
	return slices.ContainsFunc(v.Audit(0, maxRecent), func(old *api.AuditEntry) bool {
		sameCaller := old.By == e.By && old.From == e.From
		sameAction := old.Did == e.Did && old.About == e.About && old.Detail == e.Detail
		return sameCaller && sameAction && now.Sub(old.Time.AsTime()) <= recentFor
	})
}
