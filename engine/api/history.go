package api

// What orch and the replay command of a HistorySpec tell each other.
const (
	// EnvReplaySpan is the variable that has Replay.span, which may be empty.
	EnvReplaySpan = "ORCH_REPLAY_SPAN"
	// EnvReplayUntil has Replay.until in microseconds since 1970, or is empty.
	EnvReplayUntil = "ORCH_REPLAY_UNTIL"
	// ReplayResultFile is the last thing that the command writes, at the top of the volume. It has "ID TIME": the span,
	// and the time up to which the data is complete. The agent removes it.
	ReplayResultFile = ".orch-replayed"
)
