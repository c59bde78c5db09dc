package clients

import "runtime"

// OS is the operating system of this machine, as runtime.GOOS names it. Only tests change it.
var OS = runtime.GOOS

// CanHost reports whether this machine can be a node: the engine, the agent and the data plane need Linux.
func CanHost() bool { return OS == "linux" }

// RemoteHint says how to get a cluster on a machine that can't run one.
const RemoteHint = `This machine can manage a cluster on Linux hosts through a context:
  orch bootstrap hosts.txt        create a cluster over SSH, and its context
  orch context import NAME FILE   add the context of an existing cluster
  orch context use NAME           choose one of ` + "`orch context ls`"

// ErrNeedsLinux is the ErrNoCluster of a machine that can't run a cluster.
var ErrNeedsLinux error = needsLinuxError{}

type needsLinuxError struct{}

func (needsLinuxError) Error() string {
	return "no context is in use, and a local cluster needs Linux.\n" + RemoteHint
}

func (needsLinuxError) Is(target error) bool { return target == ErrNoCluster }
