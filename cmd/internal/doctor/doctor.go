// Package doctor examines a cluster through a client, for `orch doctor` and the web UI. It only calls methods that
// viewers may call, and may be used from any goroutine.
package doctor

import (
	"context"
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/monitor/examiner"
	"orch/engine/monitor/problem"
	"orch/engine/state"
)

// Options limits an examination. The zero value examines everything.
type Options struct {
	// SkipNetworks leaves out the check in which each node connects to all others, and the notes that are costly too.
	SkipNetworks bool
}

// Report is the result of an examination.
type Report struct {
	// Findings has all problems, those of the cluster first, and Notes the findings that count as none.
	Findings, Notes []problem.Finding
	// Acknowledged has the findings that don't count because an operator has acknowledged them.
	Acknowledged []problem.Finding
	// Reader describes the operator and its cluster.
	Reader *api.InfoResponse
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
	report := &Report{VolumeNotes: map[string]string{}}
	p, err := examiner.Gather(ctx, client)
	if err == nil {
		slices.SortFunc(p.Nodes, func(a, b *api.Node) int { return cli.CompareIDs(a.Name, b.Name) })
		err = report.complete(ctx, client, p, options)
	}
	if refusal, ok := errors.AsType[*connect.Error](err); ok && apiconnect.ReasonOf(err) == api.ReasonNoQuorum {
		// A lost quorum is a finding, not a failure of the examination.
		info := &api.InfoResponse{Reason: refusal.Message(), CutOff: clients.IsCutOff(refusal)}
		p = &problem.Evidence{Now: time.Now(), Info: info}
	} else if err != nil {
		return nil, err
	}
	found := problem.AllFor(p.Info, append(ownAddress(p.Info), p.Examine()...))
	found, report.Acknowledged = problem.SplitAcknowledged(found)
	for _, f := range found {
		if f.Severity == problem.Note {
			report.Notes = append(report.Notes, f)
		} else {
			report.Findings = append(report.Findings, f)
		}
	}
	report.Reader = p.Info
	report.ForAdmin = problem.IsAdmin(p.Info)
	report.ClockDoubt = p.Info.ClockDoubt
	report.Engines = len(p.Info.Engines)
	report.Nodes = len(p.Nodes)
	report.Stacks = len(p.Stacks)
	for _, v := range p.Volumes {
		if v.Note != "" {
			report.VolumeNotes[v.Id] = v.Note
		}
	}
	return report, nil
}

// complete adds what nodes know to the evidence, and the notes on grants and secrets to the report.
func (r *Report) complete(ctx context.Context, client clients.Cluster, p *problem.Evidence, options Options) error {
	var calls errgroup.Group
	if p.IsLed() && p.NeedsDocker() {
		calls.Go(func() (err error) {
			p.Images, err = examiner.Images(ctx, client)
			return err
		})
	}
	if p.IsLed() && !options.SkipNetworks {
		from := sample(p.Nodes)
		r.Sampled = len(from)
		calls.Go(func() error {
			p.Network, p.NetworkError = examiner.Networks(ctx, client, from)
			return nil
		})
		calls.Go(func() error {
			p.RecentChecks = recentChecks(ctx, client, p)
			return nil
		})
	}
	if p.Info.Cluster.GetGrantsRecorded() {
		calls.Go(func() error {
			all, err := clients.Call(ctx, client.ListAllowances, &api.ListAllowancesRequest{})
			if err == nil {
				isConfirmed := func(a *api.Allowance) bool { return len(a.Inherited) == 0 }
				r.Inherited = slices.DeleteFunc(all.Allowances, isConfirmed)
			}
			return err
		})
	}
	if p.Info.Cluster.GetVersion() >= state.OwnsSecrets {
		calls.Go(func() error {
			all, err := clients.Call(ctx, client.ListSecrets, &api.ListSecretsRequest{})
			if err != nil {
				return err
			}
			for _, s := range all.Secrets {
				if s.Note != "" {
					r.SecretNotes = append(r.SecretNotes, s.Note)
				}
			}
			return nil
		})
	}
	return calls.Wait()
}

// Each node that checks connects to all others, so in a cluster of more than maxCheckedNodes only sampleSize do.
const (
	maxCheckedNodes = 100
	sampleSize      = 10
)

// sample returns the names of the nodes that check their networks, or nil for all of them.
func sample(nodes []*api.Node) (names []string) {
	up := slices.DeleteFunc(slices.Clone(nodes), func(n *api.Node) bool { return n.Status != api.NodeUp })
	if len(up) <= maxCheckedNodes {
		return nil
	}
	for i := range sampleSize {
		names = append(names, up[i*len(up)/sampleSize].Name)
	}
	return names
}

// ownAddress returns the problem of an engine on this host that has lost its address. Without a leader, the facts of
// its node are outdated.
func ownAddress(info *api.InfoResponse) []problem.Finding {
	dir, err := clients.DataDir()
	if err != nil || info.Leader != "" {
		return nil
	}
	f, err := datadir.Read(dir)
	if err != nil {
		return nil
	}
	// The id is empty if the engine has refused the request for lack of a quorum. Then it may be this host's.
	isOtherEngine := info.NodeId != "" && info.NodeId != f.ID
	if isOtherEngine {
		return nil
	}
	if why := local.LostAddress(f); why != "" {
		return []problem.Finding{problem.EngineAddressLost(f.Membership().GetName(), why)}
	}
	return nil
}
