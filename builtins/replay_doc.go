package builtins

// rAttributes document r and those of its attributes that aren't called.
var rAttributes = []*Func{
	{
		Name: "r", Returns: "r", attribute: true,
		Doc: "The first argument of a strategy, def NAME(r, ...): see rollout(strategy = ...).\n" +
			"The function is called again from the top at every step. Completed steps are not repeated: each call on " +
			"r returns its result from the replicated log, up to the first call that has no result yet. This is how " +
			"a rollout survives a leader change. The function must be deterministic, so it has no access to the " +
			"clock or the network, only to r.\n" +
			"Calls that perform an action wait until it has finished, and return a result with .ok, .reason (why it " +
			"failed), and the slot lists .slots, .failed and .removed. Every path must end with r.succeed() or " +
			"r.fail().",
		Example: `def careful(r, bake = "5m"):
    for batch in r.batches([1, "25%"]):
        r.replace(batch)
        if not r.wait_healthy(batch, min_healthy = bake).ok:
            return r.fail("rollback", "unhealthy")
    return r.succeed()`,
	},
	{Name: "r.old", Returns: "struct", attribute: true,
		Doc: "The service before the rollout: its fields as in service(), and .version."},
	{Name: "r.new", Returns: "struct", attribute: true,
		Doc: "The service after the rollout: its fields as in service(), and .version."},
	{Name: "r.service", Returns: "str", attribute: true, Doc: "The service's name."},
	{Name: "r.mode", Returns: "str", attribute: true, Doc: `"replicated" or "global".`},
	{Name: "r.replicas", Returns: "int", attribute: true,
		Doc: "Desired number of slots. For a global service, the number of nodes that it runs on."},
}

// rFuncs returns the tables of r, its attributes and its functions.
func rFuncs() []*Func {
	all := rAttributes
	for _, m := range rMethods {
		all = append(all[:len(all):len(all)], m.table)
	}
	return all
}
