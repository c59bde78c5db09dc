package rollout

import (
	"math"

	"orch/engine/api"
)

// Levels of evidence. A version that is no worse reaches n in at most one of n watches.
const (
	neutral    = 1
	suspicious = 10
	conclusive = 1000
)

// riskRatios are the alternatives of the test: how many times as often a worse version fails.
var riskRatios = []float64{3, 10, 100, 10_000}

// evidence returns how much likelier the failures are if the new version is worse than if it isn't. It is the
// statistic of a mixture sequential probability ratio test, which may be looked at any number of times. If the versions
// are alike, each failure is the new version's with the probability of its share of the requests, however the error
// rate varies (Lindon and Malek, "Anytime-Valid Inference for Multinomial Count Data", 2022). Unlike theirs, this
// mixture only has worse alternatives.
func evidence(sample *api.Sample) float64 {
	share := float64(sample.Requests) / float64(max(sample.Requests+sample.OldRequests, 1))
	newFailures := float64(sample.Failures)
	allFailures := float64(sample.Failures + sample.OldFailures)
	sum := 0.0
	for _, ratio := range riskRatios {
		// This is ratio^newFailures / (ratio*share + 1 - share)^allFailures, in logarithms so that neither power
		// overflows.
		sum += math.Exp(newFailures*math.Log(ratio) - allFailures*math.Log(ratio*share+1-share))
	}
	return sum / float64(len(riskRatios))
}

// doubt returns the evidence against the new version, or 0 if its error rate is within the op's margin.
func doubt(op *api.Op, sample *api.Sample) float64 {
	rate := func(failures, requests uint64) float64 { return float64(failures) / float64(max(requests, 1)) }
	increase := rate(sample.Failures, sample.Requests) - rate(sample.OldFailures, sample.OldRequests)
	if increase <= op.Probe.GetMargins()[api.TrafficErrorRate] {
		return 0
	}
	return evidence(sample)
}
