package api

// Headers of responses with details for programs.
const (
	// LeaderHeader of an error is the leader's address, host:port.
	LeaderHeader = "Orch-Leader"
	// ReasonHeader of an error is one of the Reason constants.
	ReasonHeader = "Orch-Reason"
	// StaleHeader of a response is the reason why it may be stale: the engine answered from its own
	// state, as there was no leader.
	StaleHeader = "Orch-Stale"
	// CutOffHeader of a response is the node id of an engine that is cut off from the cluster's leader. That engine has
	// changed nothing: it has refused the request, or answered from its own state. So a client may ask another one.
	CutOffHeader = "Orch-Cut-Off"
	// EngineHeader of a response to an operator has a value for each engine: its node id, name and address, separated
	// by spaces.
	EngineHeader = "Orch-Engine"
)

// Values of ReasonHeader.
const (
	// ReasonRemoved: the cluster removed this node.
	ReasonRemoved = "removed"
	// ReasonRenew: the certificate has expired, or its CA was replaced.
	ReasonRenew = "renew"
	// ReasonAgain: nothing was changed; the request can be retried immediately.
	ReasonAgain = "again"
	// ReasonWorker: this host has no engine.
	ReasonWorker = "worker"
	// ReasonDemote: the node can be removed once it is no longer an engine.
	ReasonDemote = "demote"
	// ReasonNoQuorum: the engine has had no leader since it started, so it doesn't know the cluster's state.
	ReasonNoQuorum = "no-quorum"
)
