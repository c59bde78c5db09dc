package web

import (
	"slices"
	"strings"

	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/verdict"
)

// tone is how good a state is. It selects a color and an icon; nothing else may use these colors.
type tone string

const (
	good = tone(verdict.Good)
	busy = tone(verdict.Busy) // in progress: it needs nobody
	warn = tone(verdict.Warn) // it works, but needs a person
	bad  = tone(verdict.Bad)
	idle = tone(verdict.Idle) // nothing runs, and nothing should
)

// needsAttention reports whether a person should look at a state.
func (t tone) needsAttention() bool { return t == bad || t == warn }

// badge is a state in words, with its tone.
type badge struct {
	Text string
	Tone tone
}

// badgeOf returns the badge for a state, a condition or an outcome of the API. Unknown ones count as in progress.
// Stacks and services get theirs from their verdicts instead.
func badgeOf(state string) badge {
	state = strings.ReplaceAll(state, "_", " ")
	if state == "needs operator" {
		return badge{"needs an operator", bad}
	}
	if state == api.BackupRefuted {
		return badge{"failed verification", bad}
	}
	return badge{state, toneOf(state)}
}

func toneOf(state string) tone {
	switch state {
	case api.OutcomeSucceeded, api.NodeUp, api.VolumeOK, api.CertificateValid, api.MemberReady:
		return good
	case api.ServiceRollingBack, api.OutcomePaused, api.OutcomeMissed, api.BackupLate,
		api.VolumeUnowned, api.OutcomeRolledBack, "rolled back":
		return warn
	case api.CertificateFailing, api.OutcomeFailed, api.NodeDown, api.BackupRefuted, api.VolumeMissing,
		api.VolumeOutdated, api.VolumeMismatched, api.VolumeSplit, api.VolumeUnreachable, api.VolumeStranded, "lost":
		return bad
	case api.OutcomeSuperseded, api.OutcomeCancelled, api.BackupOff, api.VolumeInTrash, render.VolumeUnused:
		return idle
	default:
		return busy
	}
}

// urgency ranks the tones: the lower, the sooner a reader should see it.
func urgency(t tone) int { return slices.Index([]tone{bad, warn, busy, good, idle}, t) }
