package phrase

// Why a task waits or is lost while its node is up, but can't observe it. The last operand is its agent's message.
var (
	OnNode             = with2[string, string]("on_node", "on node %q, %s")
	UnobservedWithData = with3[string, string, string]("unobserved_with_volume",
		"on node %[1]q, which holds its volume %[2]q, %[3]s")
	UnobservedSingle = with3[string, string, string]("unobserved_may_still_run",
		"%[2]s may still run on node %[1]q, so no other task starts; %[3]s")
)

// Why a task doesn't count for a dependency.
var (
	SlotOnDownNode = with2[string, string]("slot_on_down_node", "%s is on node %q, which is down")
	SlotUnreported = with2[string, string]("slot_not_reported", "node %[2]q hasn't reported %[1]s yet")
)
