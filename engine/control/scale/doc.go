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
package scale
