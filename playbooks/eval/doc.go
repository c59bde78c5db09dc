// Package eval evaluates playbooks: a pure function of a bundle (the
// sources, content-hashed) and params, whose result is an api.StackSpec.
//
// Eval evaluates a playbook on disk and returns its bundle, or evaluates an
// existing bundle; both result in the same spec. There is no other input: no clock,
// no environment, no network, and no file outside the playbook's root. Sandbox does
// the same in a child process with limited memory and time, for engines, which can't
// trust playbooks.
//
// Strategies returns the next op of a rollout's strategy: it calls the function
// again from its top, and ops that are in the rollout's journal aren't repeated.
// Worker does the same in a child process, for engines. lib/rollout.star has the
// strategies that come with orch.
//
// A question is a rollout.Question: the engine's request for the next op of a
// strategy, or for the result of an alert or a scaling policy.
//
// The errors of a playbook are returned as one Error, with a Diagnostic for each.
// Everything here is safe for concurrent use.
package eval
