package bootstrap

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// requirement is the command set that binaries must support. It covers the formats of snapshots and backups, too: see
// state.Format.
type requirement struct {
	set     uint32
	version string // of an orch that supports it
	reason  string // a clause that names both
}

// clusterRequirement returns what a running cluster requires. Its command set only rises once all engines support the
// new one, so an upgrade can be taken back until then.
func clusterRequirement(info *api.InfoResponse) requirement {
	set := info.Cluster.GetVersion()
	return requirement{set, "orch " + info.Version,
		fmt.Sprintf("the cluster runs orch %s and uses command set %d", info.Version, set)}
}

// hostsRequirement returns what the hosts' data may require, for a cluster that can't be asked: the newest command set
// that a binary on them supports.
func hostsRequirement(all []*HostState) (need requirement) {
	for _, s := range all {
		f := s.Facts
		if f == nil || !f.Data {
			continue
		}
		set := cmp.Or(f.CommandSet, lastUnmarkedSet) // a binary that doesn't say is from before the mark
		version := "orch " + f.Version
		if f.Version == "" { // the binary is gone or broken, so the data may be as new as this program
			set = state.CommandSet
			version = "the orch that it ran before"
		}
		if set > need.set {
			need = requirement{set, version, fmt.Sprintf(
				"the cluster does not answer, and the data on %s, written by %s, may use command set %d",
				s, version, set)}
		}
	}
	return need
}

// isAtRisk reports whether a host would get a binary that has to read the cluster's log, or that replaces another one.
// A new worker may be older than its cluster.
func (r *run) isAtRisk(s *HostState) bool {
	if s.Facts == nil {
		return false
	}
	b := r.Binaries[s.Facts.Arch]
	getsNewBinary := b != nil && b.Sum != s.Facts.Binary
	return getsNewBinary && (s.Role == api.RoleEngine || s.Facts.Data)
}

// currentRequirement asks the cluster what it requires, or else the hosts.
func (r *run) currentRequirement(ctx context.Context) requirement {
	hasLeader := r.id != "" && r.leaderless == nil
	hasDaemon := slices.ContainsFunc(r.all, func(s *HostState) bool { return s.Facts.isDaemonUp() })
	if hasLeader && (r.Join != nil || hasDaemon) {
		if c, err := r.cluster(ctx, electionTimeout); err == nil {
			if info, err := c.Info(ctx); err == nil && info.Leader != "" { // without one, the answer may be outdated
				return clusterRequirement(info)
			}
		}
	}
	return hostsRequirement(r.all)
}

// refuseDowngrade returns an error if one of the hosts would get a binary that is too old for the cluster's data.
func (r *run) refuseDowngrade(ctx context.Context, hosts []*HostState) error {
	if !slices.ContainsFunc(hosts, r.isAtRisk) {
		return nil
	}
	need := r.currentRequirement(ctx)
	for _, s := range hosts {
		if !r.isAtRisk(s) {
			continue
		}
		b := r.Binaries[s.Facts.Arch]
		if b.CommandSet >= need.set {
			continue
		}
		supports := fmt.Sprintf("only supports command set %d", b.CommandSet)
		if b.CommandSet == 0 {
			supports = "does not show which command set it supports"
		}
		return fmt.Errorf("refusing to downgrade %s: %s, but %s %s\n"+
			"  use %s or a newer one: run this command with it, or pass it as --binary-%s\n"+
			"  to go back, restore a backup from before the upgrade with the older orch: orch cluster restore FILE",
			s, need.reason, b.describe(ctx, s.Facts.Arch), supports, need.version, s.Facts.Arch)
	}
	return nil
}
