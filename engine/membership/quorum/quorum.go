// Package quorum decides which engines vote. It is pure: Next compares the wanted engines with
// raft's servers and returns the next step that brings them together; Removal reports whether an
// engine can go without the others losing their quorum.
package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
)

// Server is one of raft's servers.
type Server struct {
	ID, Address string
	Voter       bool
}

// Announcement is the last announcement of an engine.
type Announcement struct {
	At      time.Time
	Address string // where others reach it
	Applied uint64
	// Rejoining means that the engine has replaced a damaged log, and that the new one doesn't reach its removal yet.
	Rejoining bool
	// LacksImages means that the engine has yet to copy layers of images from the voters.
	LacksImages bool
	// IsCutOff means that its announcements keep arriving through another engine. Raft has no such detour, so the
	// leader can't count on its vote.
	IsCutOff bool
	// CannotWrite means that writes to its log fail. It stores neither entries nor votes then.
	CannotWrite bool
}

const (
	// Fresh is how long an announcement counts.
	Fresh = 3 * time.Second
	// maxLag is how many log entries a new engine may be behind the leader and still count as caught
	// up.
	maxLag = 256
)

// Action is the kind of a step.
type Action string

const (
	Add     Action = "add"     // as a non-voter
	Promote Action = "promote" // to voter, as it has caught up
	Move    Action = "move"    // to another address
	Remove  Action = "remove"  // from the voters and non-voters
)

// Step is one change of raft's servers.
type Step struct {
	Action      Action
	ID, Address string
	Voter       bool // Move: it votes
}

// Next returns the next step, or nil if nothing has to change. An engine that doesn't announce itself isn't added: a
// voter that can't be reached costs the others their quorum.
//
// nodes say which hosts are meant to be engines, servers are those that raft has, and applied is the leader's index. A
// new engine takes two steps: Add, so that it gets the log, and Promote, once it has caught up.
func Next(nodes []*api.Node, servers []Server, announced map[string]Announcement, applied uint64, now time.Time) *Step {
	wanted := map[string]bool{}
	for _, n := range nodes {
		wanted[n.Id] = n.Role == api.RoleEngine
	}
	servers = slices.Clone(servers)
	slices.SortFunc(servers, func(a, b Server) int { return cmp.Compare(a.ID, b.ID) })
	known := map[string]bool{}
	for _, s := range servers {
		known[s.ID] = true
		a, fresh := lastAnnouncement(announced, s.ID, now)
		isReadyToVote := fresh && a.canVote() && a.hasCaughtUp(applied)
		switch {
		case !wanted[s.ID]:
			return &Step{Action: Remove, ID: s.ID}
		case fresh && a.Address != s.Address:
			return &Step{Action: Move, ID: s.ID, Address: a.Address, Voter: s.Voter}
		case !s.Voter && isReadyToVote:
			return &Step{Action: Promote, ID: s.ID, Address: s.Address, Voter: true}
		}
	}
	for _, n := range nodes {
		if a, fresh := lastAnnouncement(announced, n.Id, now); wanted[n.Id] && !known[n.Id] && fresh {
			return &Step{Action: Add, ID: n.Id, Address: a.Address}
		}
	}
	return nil
}

// canVote reports whether the leader can count on an engine to store its entries.
func (a Announcement) canVote() bool { return !a.IsCutOff && !a.CannotWrite }

// hasCaughtUp reports whether an engine has all that it needs to vote, given the index that the leader has applied.
func (a Announcement) hasCaughtUp(applied uint64) bool {
	return !a.Rejoining && !a.LacksImages && a.Applied+maxLag >= applied
}

// lastAnnouncement returns the announcement of an engine, and reports whether it is fresh.
func lastAnnouncement(announced map[string]Announcement, id string, now time.Time) (Announcement, bool) {
	a, ok := announced[id]
	return a, ok && now.Sub(a.At) < Fresh
}

// Removal returns an error if the cluster would lose its quorum without the engine: fewer than a
// majority of the remaining voters can be reached. Servers that are no engines any more are about to be removed, before
// or after this one, so the quorum must hold both with and without them.
func Removal(id string, nodes []*api.Node, servers []Server, announced map[string]Announcement, now time.Time) error {
	if !slices.ContainsFunc(servers, func(s Server) bool { return s.ID == id }) {
		return nil // raft doesn't count on it
	}
	var others []Server  // all other voters
	var staying []Server // the ones that haven't been demoted or removed
	for _, s := range servers {
		if s.ID == id || !s.Voter {
			continue
		}
		others = append(others, s)
		isEngine := func(n *api.Node) bool { return n.Id == s.ID && n.Role == api.RoleEngine }
		if slices.ContainsFunc(nodes, isEngine) {
			staying = append(staying, s)
		}
	}
	if err := checkQuorum(others, announced, now); err != nil {
		return err
	}
	return checkQuorum(staying, announced, now)
}

// checkQuorum returns an error unless a majority of the voters that remain after a removal can be reached.
func checkQuorum(voters []Server, announced map[string]Announcement, now time.Time) error {
	reachable := 0
	condition := "can be reached"
	for _, s := range voters {
		a, fresh := lastAnnouncement(announced, s.ID, now)
		if fresh && a.canVote() {
			reachable++
		}
		if fresh && a.CannotWrite {
			condition = "can be reached and write to the log"
		}
	}
	switch {
	case len(voters) == 0:
		return fmt.Errorf("it is the only engine: promote another node first")
	case reachable < majority(len(voters)):
		return fmt.Errorf("only %d of the other %s %s, fewer than a majority: without it the cluster "+
			"would lose its quorum; repair the engines that `orch doctor` names, or promote another node first",
			reachable, engines(len(voters)), condition)
	}
	return nil
}

// Reach returns why no engine leads, in words for people.
func Reach(servers []Server) string {
	voters := 0
	for _, s := range servers {
		if s.Voter {
			voters++
		}
	}
	if voters == 0 {
		return "this engine isn't one of the cluster's voters yet"
	}
	return fmt.Sprintf("the cluster has %s but no quorum, and can change nothing until %d of them reach "+
		"each other; tasks run on", engines(voters), majority(voters))
}

func majority(voters int) int { return voters/2 + 1 }

func engines(n int) string {
	if n == 1 {
		return "1 engine"
	}
	return fmt.Sprintf("%d engines", n)
}
