package problem

import "orch/engine/api"

// damagedEngine returns the finding about an engine whose log is damaged.
func (ev *Evidence) damagedEngine(e *api.EngineStatus) Finding {
	f := subject(KindNode, e.Name).finding(CodeEngineDamaged, e.Damage, "").called("engine " + e.Name).groupedByCode()
	switch {
	case ev.Info.Leader == "":
		f.Advice = "it rejoins by itself once the other engines have a leader; if they are lost or damaged too, " +
			"run `orch cluster recover` on an engine whose log is intact"
	case e.State == api.EngineJoining:
		f.Advice = "it is copying the log from the leader; if this lasts, run `orch doctor` on its host"
	default:
		f.Advice = "it rejoins by itself once the leader can remove it from the voters; " +
			"`orch doctor` on its host says what it waits for"
	}
	return f
}
