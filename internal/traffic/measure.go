package traffic

// measure is one meaning of "failed".
type measure struct {
	against func(Tally) int // the requests that count against the version that is judged
	alike   func(Tally) int // the requests that show the same of the version that it is compared with
}

var (
	byErrors = measure{against: Tally.Errors, alike: Tally.Errors}
	// byLosses leaves out the requests that may still be answered, so that slow responses can't excuse missing ones.
	byLosses = measure{against: lost, alike: lost}
	// A long poll to the old version has usually been answered by the time that one to the new version seems to hang.
	byFailures = measure{against: Tally.Failures, alike: failedOrLate}
	// byOutlook assumes that the requests which are waiting will hang. It is a reason to wait, and never proof.
	byOutlook = measure{against: func(t Tally) int { return t.Failures() + t.Waiting }, alike: failedOrLate}
	// byPromptness counts successes instead, so it takes the versions in the opposite order.
	byPromptness = measure{against: prompt, alike: prompt}
)

func prompt(t Tally) int { return t.Served }

func lost(t Tally) int { return t.Errors() + t.Abandoned }

func failedOrLate(t Tally) int { return t.Failures() + t.Slow + t.Waiting }

// alikeShare returns the fraction of some requests that are alike, or 0 if it is too early to say for any of them.
func (m measure) alikeShare(t Tally) float64 { return share(m.alike(t), t.Requests()-t.Fresh) }

func share(part, all int) float64 { return float64(part) / float64(max(all, 1)) }
