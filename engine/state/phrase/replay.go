package phrase

import "orch/engine/api"

// Why a volume couldn't be filled from its history.
var (
	CaptureFailed    = with2[string, *api.Phrase]("capture_failed", "cannot back up its history %q: %s")
	ReplayUnreported = with0("replay_unreported",
		"the node runs an older orch, which hasn't replayed the history: `orch upgrade` upgrades it")
	ReplayFellShort = with2[string, string]("replay_fell_short",
		"its history only reaches %s, but the plan has promised %s")
	ReplayOvershot    = with2[string, string]("replay_overshot", "the replay went on to %s instead of stopping at %s")
	ReplayOfOtherSpan = with2[string, string]("replay_of_other_span", "span %q was replayed instead of %q")
	// ReplayOfStoppedStack has the stack and the cause of the failure.
	ReplayOfStoppedStack = with2[string, *api.Phrase]("replay_of_stopped_stack",
		"%[2]s; the time may be in a gap of the history, which only a running stack can report, so run "+
			"`orch stack start %[1]s` first")
	// ReplayFailed has the command (`orch volume restore` or `orch volume recover`), the volume and the cause.
	ReplayFailed = with3[string, string, *api.Phrase]("replay_failed",
		"%[3]s; try again; every way back needs the backup target; if that works, choose an earlier time with --at; "+
			"as a last resort, `%[1]s %[2]s --backup ID` returns to one of its own backups, without the later writes")
	// ReplayNotBegun is like ReplayFailed, for a failure that another time wouldn't avoid.
	ReplayNotBegun = with3[string, string, *api.Phrase]("replay_not_begun",
		"%[3]s; fix that, and try again; every way back needs the backup target; if that works, as a last resort, "+
			"`%[1]s %[2]s --backup ID` returns to one of its own backups, without the later writes")
)
