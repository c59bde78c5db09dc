package traffic

import "math"

// Levels of evidence. If each request goes to a version at random, one that is no worse reaches n in at most one of n
// comparisons, however often each is repeated with more requests.
const (
	neutral    = 1
	suspicious = 10
	conclusive = 1000
)

// riskRatios are the alternatives of the test: how many times as often a worse version fails.
var riskRatios = []float64{3, 10, 100, 10_000}

// doubt returns the evidence that some requests have fared worse than old ones. The mean of the tests keeps the
// guarantee of the levels, which their maximum wouldn't.
func doubt(current, old Tally, margin float64) float64 {
	measures := []measure{byErrors, byLosses, byFailures}
	sum := 0.0
	for _, m := range measures {
		sum += m.evidence(current, old, margin)
	}
	return sum / float64(len(measures))
}

// evidence returns how much likelier the failures are if the current version is worse than if it isn't, or 0 if its
// fraction of failed requests is higher by no more than the margin.
//
// It is the statistic of a mixture sequential probability ratio test. If the versions are alike, each failure is the
// current version's with the probability of its share of the requests, however the error rate varies (Lindon and Malek,
// "Anytime-Valid Inference for Multinomial Count Data", 2022). Unlike theirs, this mixture only has worse alternatives.
func (m measure) evidence(current, old Tally, margin float64) float64 {
	failures, oldFailures := m.against(current), m.alike(old)
	if share(failures, current.Requests())-share(oldFailures, old.Requests()) <= margin {
		return 0
	}
	part := share(current.Requests(), current.Requests()+old.Requests())
	sum := 0.0
	for _, ratio := range riskRatios {
		// This is ratio^failures / (ratio*part + 1 - part)^allFailures, in logarithms so that neither power overflows.
		sum += math.Exp(float64(failures)*math.Log(ratio) - float64(failures+oldFailures)*math.Log(ratio*part+1-part))
	}
	return sum / float64(len(riskRatios))
}
