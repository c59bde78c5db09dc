package state

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A task that was scaled away, moved or updated may linger: it continues to drain after its DrainEnd, until something
// needs it gone.

// IsScaledAway reports whether a task is stopping because its slot is no longer wanted.
func IsScaledAway(t *api.Task) bool {
	return Live(t) && t.StopReasonPhrase.GetCode() == phrase.SlotUnwanted.Code
}

// IsLingering reports whether a task is draining beyond its DrainEnd. Nothing may wait for it: others either ignore it
// or end its drain.
func IsLingering(t *api.Task) bool {
	switch t.GetWait().GetReasonPhrase().GetCode() {
	case phrase.Lingers.Code, phrase.LingersAfterMove.Code, phrase.LingersAfterUpdate.Code:
		return Live(t)
	}
	return false
}

// IsSpare reports whether a release has scaled a task away, but lets it serve until the new version has succeeded. Like
// a lingering task, it yields its room to whatever needs that.
func IsSpare(t *api.Task) bool {
	return Wanted(t) && t.Wait.GetReasonPhrase().GetCode() == phrase.Spare.Code
}

// IsTurnedOff reports whether an operator wants all tasks of a service to end, even those that linger: the
// service is scaled to 0 or removed, or its stack is stopped.
func IsTurnedOff(v View, svc *api.Service) bool { return v.Idle(svc) }

// HasLingering reports whether any task lingers, may be about to, or is stopping afterward. Its index has all live
// tasks that were scaled away, so it is a cheap test before IsLingering and IsSpare.
func (v View) HasLingering() bool { return exists(v.db.Find(lingeringTasks, lingering)) }

const lingering = "lingering"

func lingeringKey(t *api.Task) string {
	if IsScaledAway(t) || IsLingering(t) || IsSpare(t) {
		return lingering
	}
	return ""
}
