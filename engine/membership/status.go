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
	"orch/engine/state"
	"orch/engine/store"
)

// Engines implements clusterapi.Engines. It returns the engines' status as the leader knows it.
func (m *Member) Engines() []*api.EngineStatus {
	leader, _ := m.Store.Leader()
	all := listEngines(m.Store.View(), m.Store.Members(), leader)
	unfit := m.Unfit()
	isLeader := m.Serving() // only the leader gets announcements
	// Each step may override the reason from the one before, so the order is: unfit, damaged, silent.
	for _, s := range all {
		if why := unfit[s.NodeId]; why != "" {
			s.Reason = why
		}
		m.describeDamage(s)
		if isLeader {
			m.describeAnnouncement(s)
		}
	}
	return all
}

// listEngines returns the nodes that are meant to be engines and the servers that raft has, sorted by name. The two
// differ while an engine joins or leaves. Each node starts out as joining, and raft's entry for it then corrects that.
func listEngines(v state.View, servers []store.Member, leader string) (all []*api.EngineStatus) {
	byID := map[string]*api.EngineStatus{}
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
	for _, server := range servers {
		s := byID[server.ID]
		isLeaving := s == nil
		if isLeaving {
			s = &api.EngineStatus{NodeId: server.ID, Address: server.Address}
			all = append(all, s)
		}
		switch {
		case server.Voter:
			s.State, s.Reason = api.EngineVoter, ""
		case isLeaving:
			s.Reason = "it is leaving"
		case len(v.Images()) > 0:
			s.Reason = "it is catching up with the log and the images"
		default:
			s.Reason = "it is catching up with the log"
		}
		if server.ID == leader {
			s.State = api.EngineLeader
		}
	}
	slices.SortFunc(all, func(a, b *api.EngineStatus) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// describeAnnouncement adds an engine's last announcement to its status, and marks a silent voter as unreachable.
func (m *Member) describeAnnouncement(s *api.EngineStatus) {
	if a := m.announcements.get(s.NodeId); a != nil {
		s.Applied = a.Applied
		s.Version = a.Version
		s.Heard = timestamppb.New(a.at)
	}
	if a := m.announcements.recent(s.NodeId); a != nil {
		s.Through = a.lastingDetour()
		s.CannotWrite = a.CannotWrite
	}
	if s.State == api.EngineVoter && !m.announcements.isPresumedUp(s.NodeId) {
		s.State, s.Reason = api.EngineUnreachable, "no recent announcement"
	}
	if s.State == api.EngineVoter && s.Through != "" { // the leader can't count on its vote
		s.State, s.Reason = api.EngineUnreachable, "it is cut off from the leader, but reaches "+s.Through
	}
}

// stalledAfter is how long a new leader may commit nothing before requests stop waiting for it.
const stalledAfter = 5 * time.Second

// IsStalled reports whether a new leader has committed nothing for so long that requests stop waiting for it.
func (m *Member) IsStalled() bool { return m.Store.Stalled() >= stalledAfter }

// WhyNoLeader tells a caller why no leader serves its request.
func (m *Member) WhyNoLeader(caller ca.Identity) string {
	if m.IsStalled() {
		return "the new leader has not been able to commit anything yet: `orch doctor`"
	}
	if why := m.whyCutOff(caller); why != "" {
		return why
	}
	return "no leader: " + m.whyNoQuorum()
}

func (m *Member) whyNoQuorum() string {
	return quorum.Reach(m.servers())
}

// Condition adds to a response what only this engine knows: why it can't commit, and whether it believes its clock.
func (m *Member) Condition(info *api.InfoResponse) {
	info.ClockDoubt = m.Clock.Doubt()
	if info.Leader == "" {
		whyCutOff := m.whyCutOff(anyOperator)
		info.CutOff = whyCutOff != ""
		info.Reason = cmp.Or(whyCutOff, m.whyNoQuorum())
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
	return cmp.Or(m.whyCutOff(anyOperator), m.whyNoQuorum()+m.missingEngines())
}

// missingEngines returns the advice to start the other engines, to be appended to whyNoQuorum, or "" if there are none.
func (m *Member) missingEngines() string {
	var names []string
	for _, p := range m.Folder.OtherEngines() {
		name := p.Name + " at " + p.Address
		if m.damages.ofVoter(p.NodeId, time.Now()) != "" {
			name += ", whose log is damaged"
		}
		names = append(names, name)
	}
	if names == nil {
		return ""
	}
	return ". Start or unlock the other engines (" + strings.Join(names, "; ") + ")"
}
