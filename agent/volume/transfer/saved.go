package transfer

import (
	"path/filepath"

	"orch/agent/volume/follow"
	"orch/engine/api"
)

// Config.Dir has a folder for each row that an operation brings to this node, with these entries.
const (
	claimFile    = "claim"  // see claim
	resultFile   = "result" // the newest api.VolumeWork
	memoryFolder = "memory" // what the copier keeps between passes
)

func (n *Node) folderOf(v *api.Volume) string {
	return filepath.Join(n.cfg.Dir, follow.FileName(v.Operation.Id+" "+v.Key()))
}

func (n *Node) memoryOf(v *api.Volume) string { return filepath.Join(n.folderOf(v), memoryFolder) }
func (n *Node) resultOf(v *api.Volume) string { return filepath.Join(n.folderOf(v), resultFile) }
