package main

import (
	"orch/agent"
	"orch/agent/backup/localcopy"
	"orch/agent/dataplane/wireguard"
	"orch/agent/runtime/process"
	"orch/agent/tunnel/taskcopy"
	"orch/agent/volume/transfer"
	"orch/cmd/internal/daemon"
	"orch/internal/child"
)

// nodeChildren is the part of the table of children that only an agent starts.
var nodeChildren = child.Table{
	child.Shim:      process.ShimMain,
	child.Proxy:     daemon.ProxyMain,
	child.Mesh:      wireguard.Main,
	child.Watchdog:  agent.WatchdogMain,
	child.Transfer:  transfer.Main,
	child.LocalCopy: localcopy.Main,
	child.TaskCopy:  taskcopy.Main,
}
