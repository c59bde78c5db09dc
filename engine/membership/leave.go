package membership

import (
	"context"
	"time"

	"orch/engine/membership/quorum"
)

// PrepareToLeave implements clusterapi.Engines. It returns an error if the other engines would have no quorum
// without a node. A new leader first waits a moment for their announcements. If the node is the leader itself, it
// hands over while it is still an engine, as the election may need its vote, and the error says to ask its successor.
func (m *Member) PrepareToLeave(node string) (err error) {
	// This ends once the leader is no longer new, so it needs no deadline, and can't fail.
	_ = pollUntil(context.Background(), func() bool {
		err = quorum.Removal(node, m.Store.View().Nodes(), m.servers(), m.announcements.forQuorum(), time.Now())
		return err == nil || !m.announcements.isLeaderNew()
	})
	if err == nil && node == m.ID {
		m.HandOver()
		return errHandingOver{}
	}
	return err
}

// errHandingOver has the request repeated.
type errHandingOver struct{}

func (errHandingOver) Error() string {
	return "another engine has to become the leader first: try again"
}

// Again tells enroll.Refusal that nothing was changed, so that the client retries.
func (errHandingOver) Again() bool { return true }

// removalTimeout is the time limit for removing an engine from raft's servers.
const removalTimeout = 10 * time.Second

// AwaitRemoval returns once an engine is no longer one of raft's servers.
func (m *Member) AwaitRemoval(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()
	return pollUntil(ctx, func() bool { return !m.isServer(node) })
}

// forgottenAfter is the time without contact to a leader after which a demoted engine was removed from
// raft's servers without noticing: a leader contacts its servers far more often.
const forgottenAfter = 5 * time.Second

// Retire hands over the leadership of a demoted or removed engine and returns once the engine has no vote any more,
// or when ctx ends. Until then the others may need its vote to commit its removal.
func (m *Member) Retire(ctx context.Context) {
	m.HandOver()
	heard := time.Now()
	_ = pollUntil(ctx, func() bool {
		if id, _ := m.Store.Leader(); id != "" {
			heard = time.Now()
		}
		return !m.isServer(m.ID) || time.Since(heard) > forgottenAfter
	})
}
