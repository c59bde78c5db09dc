package traffic

import "orch/engine/api"

// comparison is the working set of one call of Judge.
type comparison struct {
	Question
	current  Timeline // the new version's requests since Question.Since
	record   Timeline // and since Question.RecordSince
	old      Timeline // all that is known of the old version
	hasTimes bool     // false if older proxies have only reported sums
}

// hasOldFailedAsOften reports whether the old version has failed at least half as often as the new one, either in
// all of its requests or in the ones that are compared.
func (c comparison) hasOldFailedAsOften(current, old Tally) bool {
	overall := byFailures.alikeShare(c.old.Sum())
	compared := byFailures.alikeShare(old) // an outage that has just begun hardly shows in the overall share
	return 2*max(overall, compared) >= share(current.Failures(), current.Decided())
}

// evidenceOfWorse returns the evidence that the new version has fared worse than the old one.
func (c comparison) evidenceOfWorse(current, old Tally) float64 {
	if c.Method.UsesBaseline() && current.successes() > 0 {
		// Clients may all leave their long polls at once. That didn't happen to the baseline, but it could have.
		old.Abandoned += old.Slow
		old.Slow = 0
	}
	return doubt(current, old, c.Margin)
}

// evidenceOfHangAmongPolls returns the evidence that only the old version answers requests promptly. Where most
// requests are long polls, a page that hangs adds few stalls, so it shows better by the missing responses.
func (c comparison) evidenceOfHangAmongPolls(current, old Tally) float64 {
	if c.Method == WithBaseline {
		return 0 // the other visitors may just have left, and no recheck would show that
	}
	if current.Served > 0 || current.Stalls() < minFailures {
		return 0
	}
	return byPromptness.evidence(old, current, c.Margin)
}

// isCollapse reports whether the latest requests show that a version has stopped working. Against a short baseline,
// its earlier successes would hide that for a long time.
func (c comparison) isCollapse(latest Timeline) bool {
	usual := c.current[:len(c.current)-len(latest)].Sum()
	usual.add(c.old.Sum())
	m := byFailures
	if usual.polls() > 0 {
		m = byErrors // once the other visitors have left, the latest requests are all long polls
	}
	// Each count tries another start, so it takes more than conclusive evidence.
	return m.isBroken(latest, c.old, c.Margin) && m.evidence(latest.Sum(), usual, c.Margin) >= beyondChance
}

// mayBeBursts reports whether the new version's failures may be bursts that any version would have had.
func (c comparison) mayBeBursts() bool {
	if !c.hasTimes {
		return false
	}
	if byFailures.areUsualBursts(c.current, c.old) {
		return true
	}
	if c.current.keepsFailing() {
		return false
	}
	// A version that has served nothing hasn't shown that its failures ever end.
	return c.current.Sum().Served > 0 && c.current.failingSpells() < minFailingSpells
}

// minFailingSpells is in how many spells requests must fail before that isn't put down to one or two bursts.
const minFailingSpells = 3

// findWithoutProof returns how much speaks against a version that is neither broken nor clearly worse.
func (c comparison) findWithoutProof(current, old Tally) string {
	evidence := max(c.evidenceOfWorse(current, old), c.evidenceOfHangAmongPolls(current, old))
	if c.Method == SideBySide { // a baseline has no waiting requests, however slow its version was
		evidence = max(evidence, byOutlook.evidence(current, old, c.Margin))
	}
	switch {
	case evidence >= suspicious || c.hasOnlyFailed():
		return api.FindingSuspicious
	case evidence > neutral:
		return api.FindingUnproven
	}
	return ""
}

// hasOnlyFailed reports whether the new version is on its way to being found broken.
func (c comparison) hasOnlyFailed() bool {
	sum := c.record.Sum()
	if c.Margin >= 1 || byOutlook.against(sum) == 0 || sum.Served+sum.Slow > 0 {
		return false
	}
	return !byOutlook.haveFailedToo(c.record, c.old)
}

// findOnRecheck returns what a recheck has found so far, if the comparison side by side isn't conclusive.
func (c comparison) findOnRecheck(current, old Tally) string {
	baseline := c.old.Before(c.Since)
	if doubt(old, baseline.Sum(), c.Margin) >= suspicious {
		return api.FindingBothFailing
	}
	// Sticky clients stay with the new version, so the old one may get no requests to compare with.
	unexcused := c.record.Since(c.Since)
	if len(unexcused.spells()) > 1 && isBroken(unexcused, c.old, c.Margin) {
		return api.FindingWorse
	}
	if current.Decided() == 0 { // nothing has cleared it yet
		// A burst in an earlier step, which the version has passed, doesn't make the latest one less usual.
		if byFailures.areUsualBursts(c.record.last(minFailures), baseline) {
			return api.FindingUnproven
		}
		return api.FindingSuspicious
	}
	if c.evidenceOfHangAmongPolls(current, old) >= suspicious {
		return api.FindingSuspicious
	}
	if later := c.current.Since(c.Since.Add(burstTime)).Sum(); later.Decided() >= 2*Telling {
		current = later // the burst that has caused the recheck may have reached into it
	}
	evidence := doubt(current, c.old.Sum(), c.Margin)
	switch {
	case evidence >= suspicious && !byFailures.areUsualBursts(c.current, baseline):
		return api.FindingSuspicious
	case evidence > neutral || current.Waiting > old.Waiting:
		return api.FindingUnproven
	}
	return ""
}
