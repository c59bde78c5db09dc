// Package schedule chooses a node for each task that has none, or explains why no node fits. It is
// pure: the same nodes, tasks and requests give the same decisions, and ties go to the lowest node
// id.
//
// Filters (filter.go) rule nodes out, and the score (score.go) orders the rest. A domain is a set of nodes with the
// same values of a service's spread keys. Domains nest: with the keys zone and rack, a node is in its zone's domain,
// and in its rack's domain within that zone.
package schedule
