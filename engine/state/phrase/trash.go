package phrase

// Why a volume is in the trash, other than by a move or an import.
var (
	TrashRemoved      = with0("trash_removed", "removed")
	TrashRenamedOver  = with1[string]("trash_renamed_over", "replaced by the renamed volume %s")
	TrashStackRemoved = with0("trash_stack_removed", `its stack was removed, and it has on_remove = "delete"`)
	TrashStackHadTTL  = with0("trash_stack_had_ttl", "its stack had a ttl, and was removed")
	TrashAbandoned    = with0("trash_abandoned", "abandoned")
	TrashSetAside     = with0("trash_set_aside", "not adopted; orch leaves it as it is")
	TrashReplaced     = with2[uint64, string]("trash_replaced", "replaced by generation %s on node %q")
	TrashFound        = with0("trash_found", "found on its node while another copy is in use")
	TrashInterrupted  = with1[string]("trash_interrupted",
		"written by the %s that hadn't finished when the backup was taken")
)
