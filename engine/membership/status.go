package membership

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/membership/quorum"
	"orch/engine/security/ca"
)

// Engines implements clusterapi.Engines. It returns the engines' status as the leader knows it.
func (m *Member) Engines() []*api.EngineStatus {
	v := m.Store.View()
	leader, _ := m.Store.Leader()
	byID := map[string]*api.EngineStatus{}
	var all []*api.EngineStatus
	for _, n := range v.Nodes() {
		if n.Role == string(ca.Engine) {
			s := &api.EngineStatus{
				NodeId: n.Id, Name: n.Name, Address: n.EngineAddress, State: api.EngineJoining,
				Reason: "it has not announced itself yet",
			}
			byID[n.Id] = s
			all = append(all, s)
		}
	}
	for _, server := range m.Store.Members() {
		s := byID[server.ID]
		if s == nil {
			s = &api.EngineStatus{NodeId: server.ID, Address: server.Address, Reason: "it is leaving"}
			all = append(all, s)
		}
		if server.Voter {
			s.State, s.Reason = api.EngineVoter, ""
		} else {
			s.Reason = "it is catching up with the log"
			if len(v.Images()) > 0 {
				s.Reason += " and the images"
			}
		}
		if server.ID == leader {
			s.State = api.EngineLeader
		}
	}
	slices.SortFunc(all, func(a, b *api.EngineStatus) int { return cmp.Compare(a.Name, b.Name) })
	unfit := m.Unfit()
	for _, s := range all {
		s.Reason = cmp.Or(unfit[s.NodeId], s.Reason)
		m.describeDamage(s)
	}
	if !m.Serving() {
		return all
	}
	for _, s := range all {
		a := m.announcements.get(s.NodeId)
		if a != nil {
			s.Applied, s.Version, s.Heard = a.Applied, a.Version, timestamppb.New(a.at)
		}
		if s.State == api.EngineVoter && !m.announcements.fresh(s.NodeId) {
			s.State, s.Reason = api.EngineUnreachable, "no recent announcement"
		}
	}
	return all
}

// stalledAfter is how long a new leader may commit nothing before requests stop waiting for it.
const stalledAfter = 5 * time.Second

// IsStalled reports whether a new leader has committed nothing for so long that requests stop waiting for it.
func (m *Member) IsStalled() bool { return m.Store.Stalled() >= stalledAfter }

// WhyNoLeader returns why no leader serves requests.
func (m *Member) WhyNoLeader() string {
	if m.IsStalled() {
		return "the new leader has not been able to commit anything yet: `orch doctor`"
	}
	return "no leader: " + m.whyNoQuorum()
}

func (m *Member) whyNoQuorum() string {
	return quorum.Reach(m.servers(), m.announcements.forQuorum(), time.Now())
}

// Condition adds to a response what only this engine knows: why it can't commit, and whether it believes its clock.
func (m *Member) Condition(info *api.InfoResponse) {
	if info.ClockDoubt = m.Clock.Doubt(); info.Leader == "" {
		info.Reason = m.whyNoQuorum()
	}
	if d := m.Store.Stalled(); d > 0 {
		info.CommitStall = durationpb.New(d)
	}
}

// NoQuorum returns why there is no leader, or "" if there is one, or if this engine has only just started.
func (m *Member) NoQuorum() string {
	if m.hasLeader() || time.Since(m.Opened) < electionTimeout {
		return ""
	}
	return m.whyNoQuorum() + m.missingEngines()
}

// missingEngines returns the next step for an engine that has had no leader since it started, to follow the reason.
func (m *Member) missingEngines() string {
	var names []string
	for _, p := range m.Folder.OtherEngines() {
		name := p.Name + " at " + p.Address
		if m.damages.of(p.NodeId, true, time.Now()) != "" {
			name += ", whose log is damaged"
		}
		names = append(names, name)
	}
	if names == nil {
		return ""
	}
	return ". Start or unlock the other engines (" + strings.Join(names, "; ") + ")"
}
