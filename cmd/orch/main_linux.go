package main

import (
	"os"

	"orch/agent"
	"orch/agent/backup/localcopy"
	"orch/agent/dataplane/proxy"
	"orch/agent/dataplane/wireguard"
	"orch/agent/detached"
	"orch/agent/runtime/process"
	"orch/agent/tunnel/taskcopy"
	"orch/agent/volume/transfer"
	"orch/cmd/internal/daemon"
)

func closeOnExec() { detached.CloseOnExec() }

// runNodeChild runs this process as a child of an agent, and reports whether it is one.
func runNodeChild() bool {
	if wireguard.IsMesh(os.Args) {
		wireguard.Main()
	}
	if proxy.Is(os.Args) {
		daemon.ProxyMain()
	}
	if transfer.Is(os.Args) {
		transfer.Main()
	}
	if localcopy.Is(os.Args) {
		localcopy.Main()
	}
	if agent.IsWatchdog(os.Args) {
		agent.WatchdogMain()
	}
	if taskcopy.Is(os.Args) {
		taskcopy.Main()
	}
	if process.IsShim(os.Args) {
		process.ShimMain()
		return true
	}
	return false
}
