package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup/target"
	"orch/engine/state"
	"orch/internal/restic"
)

// Each restore starts a lineage, which records up to which index it has the log of each ancestor. If a cluster is
// restored from index 100, but had also stored a state at index 120, neither that state nor the new ones have all
// changes: they are forks.

// original stands for the id of the lineage of a cluster that was never restored.
const original = "original"

// NewLineage returns the lineage of a cluster that is restored from a state.
func NewLineage(from state.View, id string, now time.Time) *api.Lineage {
	parent := from.Cluster().GetLineage()
	ancestors := map[string]uint64{cmp.Or(parent.GetId(), original): from.Index()}
	maps.Copy(ancestors, parent.GetAncestors())
	return &api.Lineage{Id: id, StartedAt: timestamppb.New(now), Ancestors: ancestors}
}

// tagsOf returns the tags of a state's snapshot. Engines of command set 11 write only the first, and sort by it.
func tagsOf(v state.View) []string {
	tags := []string{fmt.Sprintf("index=%020d", v.Index()), target.ClusterTag + "=" + v.Cluster().GetId()}
	if engines := v.Engines(); len(engines) > 0 && engines[0].EngineAddress != "" {
		tags = append(tags, "engine="+engines[0].EngineAddress)
	}
	if l := v.Cluster().GetLineage(); l != nil {
		tags = append(tags, "lineage="+l.Id, "restored="+l.StartedAt.AsTime().Format(time.RFC3339))
		for _, id := range slices.Sorted(maps.Keys(l.Ancestors)) {
			tags = append(tags, fmt.Sprintf("from-%s=%d", id, l.Ancestors[id]))
		}
	}
	return tags
}

// savedState is a state on a target.
type savedState struct {
	restic.Snapshot
	cluster string // id; empty: unknown
	lineage string
	index   uint64
	parent  *savedState // the previous backup that its writer knew; nil: none, gone, or without a lower index
}

// statesOf returns the states in the snapshots of a repository, newest first. Their times have only whole seconds.
func statesOf(snapshots []restic.Snapshot) (all []*savedState) {
	byID := map[string]*savedState{}
	for _, snap := range snapshots {
		s := &savedState{Snapshot: snap, cluster: snap.Tag(target.ClusterTag)}
		s.lineage = cmp.Or(s.Tag("lineage"), original)
		s.index = s.numericTag("index")
		all = append(all, s)
		byID[s.ID] = s
	}
	for _, s := range all {
		// Indexes fall along each chain of parents, which hasSameWriter relies on. A parent with a higher index
		// is compared like any other state, so its child never continues it.
		if p := byID[s.Parent]; p != nil && p.index < s.index {
			s.parent = p
		}
	}
	slices.SortFunc(all, func(a, b *savedState) int {
		return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(b.index, a.index))
	})
	return all
}

// numericTag returns the value of a tag, or 0.
func (s *savedState) numericTag(tag string) uint64 {
	n, _ := strconv.ParseUint(s.Tag(tag), 10, 64)
	return n
}

// mayBeOf reports whether nothing says that another cluster has written the state. Either argument may be empty.
func (s *savedState) mayBeOf(id, name string) bool {
	if id != "" && s.cluster != "" {
		return id == s.cluster
	}
	return name == "" || name == s.Host // backUp gives restic the cluster's name as its host
}

// continues reports whether a state has all the history of another one.
func (s *savedState) continues(old *savedState) bool {
	if !old.mayBeOf(s.cluster, s.Host) || !s.isAheadOf(old) {
		return false
	}
	if s.lineage != old.lineage {
		// Unless that lineage is an ancestor, this is 0, which is below the index of any state that orch has stored.
		inheritedIndex := s.numericTag("from-" + old.lineage)
		return old.index <= inheritedIndex
	}
	return s.hasSameWriter(old)
}

// hasSameWriter reports whether nothing shows that a state of the same lineage, which is behind s, is another writer's.
func (s *savedState) hasSameWriter(old *savedState) bool {
	// A lineage has two writers if an older version of orch has restored it, or if disks were cloned. Each state names
	// its writer's previous one as its parent, so two writers leave two chains. For example, with the indexes 10 <- 20
	// <- 30 (old) and 10 <- 40 (s), the chain of s skips both 30 and 20.
	for ancestor := s.parent; ancestor != nil; ancestor = ancestor.parent {
		if ancestor == old {
			return true
		}
		if ancestor == old.parent {
			// A single writer also leaves two states with one parent, if the run of old was interrupted before it got
			// its row. Two writers look the same at first, so the parents only reveal them after further backups.
			break
		}
		if old.parent != nil && ancestor.index < old.parent.index {
			return false // the chain has bypassed both old and its parent, so those are another writer's
		}
	}
	// The parents don't tell. But a single writer would not have stored the lower index later.
	return !old.Time.After(s.Time)
}

// isAheadOf reports whether a state has more of the log than another, or is a later copy of as much. The ids break a
// tie, so that two states never continue each other.
func (s *savedState) isAheadOf(other *savedState) bool {
	return cmp.Or(cmp.Compare(s.index, other.index), s.Time.Compare(other.Time), cmp.Compare(s.ID, other.ID)) > 0
}

// forks returns the states that no other one continues.
func forks(all []*savedState) []*savedState {
	return filter(all, func(old *savedState) bool {
		return !slices.ContainsFunc(all, func(s *savedState) bool { return s.continues(old) })
	})
}

func (s *savedState) String() string {
	text := fmt.Sprintf("%.8s of %s, by cluster %q", s.ID, s.Time.UTC().Format(time.RFC3339), s.Host)
	if engine := s.Tag("engine"); engine != "" {
		text += " at " + engine
	}
	if restored := s.Tag("restored"); restored != "" {
		text += ", which was restored at " + restored
	}
	return text
}

// otherWriter describes the newest state on a target that another cluster has written while this one was using it, or
// returns "". made is the id of this one's newest. A cluster that has missed two backups counts as gone.
func otherWriter(v state.View, t *api.BackupTarget, snapshots []restic.Snapshot, made string) string {
	all := statesOf(snapshots)
	i := slices.IndexFunc(all, func(s *savedState) bool { return s.ID == made })
	if i < 0 {
		return ""
	}
	own := all[i]
	twoIntervals := 2 * cmp.Or(t.GetClusterEvery().AsDuration(), time.Hour)
	addedAt := t.GetCreatedAt().AsTime()
	restoredAt := v.Cluster().GetLineage().GetStartedAt().AsTime()
	for _, s := range all {
		if s == own || v.Backup(api.ClusterSubject, s.ID) != nil {
			continue // this cluster lists it
		}
		if !s.Time.After(addedAt) || !s.Time.After(restoredAt) {
			continue // it is from before this cluster used the target
		}
		if own.Time.Sub(s.Time).Abs() < twoIntervals && !own.continues(s) {
			return "backup " + s.String()
		}
	}
	return ""
}
