// Package scale decides the counts of services with autoscale. A policy turns the load into a wish (Ask), and a Scaler
// turns wishes into changes, within the rules that no policy can break. The leader, simulations and replays all drive
// it in the same way, once each api.LoadInterval:
//
//	sit := scale.SituationOf(view, service, now)
//	scaler.Observe(sit, reading, now)
//	if sit.AsksPolicy() {
//		wish = scale.Ask(scale.PolicyOf(view, service), sit, scaler.Input(sit), strategy, probe)
//	}
//	decision := scaler.Decide(sit, wish, now)
//
// Waking for a request or a dependent needs no Scaler, as it must not wait for the next interval: see Wakes. The
// package is pure.
//
// A wish is the count that a policy returns. A demand is a wish for tasks even without any load, such as for a full
// queue or for business hours: it keeps a service from sleeping, and wakes it. A count is held while it may not follow
// the wish. A service is entered while an operator has a tunnel to one of its tasks.
package scale
