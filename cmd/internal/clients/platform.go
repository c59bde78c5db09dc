package clients

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
)

// OS is the operating system of this machine, as runtime.GOOS names it. Only tests change it.
var OS = runtime.GOOS

// CanHost reports whether this machine can be a node: the engine, the agent and the data plane need Linux.
func CanHost() bool { return OS == "linux" }

// RemoteHint says how to get a cluster on a machine that can't run one.
const RemoteHint = `This machine can manage a cluster on Linux hosts through a context:
  orch bootstrap hosts.txt        create a cluster over SSH, and its context
  orch context import NAME FILE   add the context of an existing cluster
  orch context use NAME           choose one of ` + "`orch context ls`"

// ErrNeedsLinux takes the place of ErrNoCluster on a machine that can't start a cluster.
var ErrNeedsLinux = errors.New("no context is in use, and a local cluster needs Linux.\n" + RemoteHint)

// userConfigDir is os.UserConfigDir as it is on Linux. On macOS, that returns ~/Library/Application Support, but the
// help and the manual name one folder for all systems.
func userConfigDir() (string, error) {
	if dir := os.Getenv("XDG_CONFIG_HOME"); dir != "" {
		if !filepath.IsAbs(dir) {
			return "", errors.New("$XDG_CONFIG_HOME is a relative path")
		}
		return dir, nil
	}
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".config"), err
}
