// Package doctor finds the problems of a cluster, each with the next step, for `orch doctor` and the web UI.
// It alone words findings, judges their severity and folds consequences into their cause; callers only lay them out.
// It only calls methods that viewers may call, and may be used from any goroutine.
package doctor

import (
	"context"
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// Options limits an examination. The zero value examines everything.
type Options struct {
	// SkipNetworks leaves out the check in which each node connects to all others.
	SkipNetworks bool
}

// Report is the result of an examination.
type Report struct {
	// Findings has all problems, those of the cluster first.
	Findings []Finding
	// Inherited has the allowances with grants that an upgrade has made. They don't count as problems: nothing is
	// allowed that wasn't before, so a cluster that was healthy stays so.
	Inherited []*api.Allowance
	// ForAdmin tells whether the reader may confirm or revoke those grants.
	ForAdmin bool
	// ClockDoubt is why the engine that has answered doubts its clock. It is no problem, as it follows any long pause.
	ClockDoubt string
	// VolumeNotes has a warning for each volume that needs a choice of copies, by id. They don't count as problems,
	// because separate copies may be intended.
	VolumeNotes map[string]string
	// SecretNotes names the values that are meant for a stack that doesn't use them. They aren't problems either.
	SecretNotes []string
	// Engines, Nodes and Stacks count what was examined.
	Engines, Nodes, Stacks int
	// Sampled is how many nodes check their networks if the cluster is too large for all to do so, or else 0.
	Sampled int
}

// Examine returns the problems in the part of a cluster that the client's operator may see.
func Examine(ctx context.Context, client clients.Cluster, options Options) (*Report, error) {
	p := &clusterStatus{now: time.Now()}
	var refusal *connect.Error
	switch err := p.fetch(ctx, client, options); {
	case errors.As(err, &refusal) && apiconnect.ReasonOf(err) == api.ReasonNoQuorum:
		p = &clusterStatus{now: p.now, info: &api.InfoResponse{Reason: refusal.Message()}}
	case err != nil:
		return nil, err
	}
	report := &Report{
		Findings:  allFor(p.info, p.examine()),
		ForAdmin:  isAdmin(p.info),
		Inherited: slices.DeleteFunc(p.allowances, func(a *api.Allowance) bool { return len(a.Inherited) == 0 }),
		Engines:   len(p.info.Engines), Nodes: len(p.nodes), Stacks: len(p.stacks), ClockDoubt: p.info.ClockDoubt,
		SecretNotes: p.secretNotes,
	}
	report.VolumeNotes = map[string]string{}
	for _, v := range p.volumes {
		if v.Note != "" {
			report.VolumeNotes[v.Id] = v.Note
		}
	}
	if !options.SkipNetworks {
		report.Sampled = len(sample(p.nodes))
	}
	return report, nil
}
