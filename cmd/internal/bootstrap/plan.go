package bootstrap

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// Kinds of operations, in the order in which they run on a host.
const (
	OpProbe    = "look"
	OpLock     = "lock" // against other runs
	OpDocker   = "docker"
	OpRestic   = "restic"
	OpUpload   = "upload"
	OpService  = "service"
	OpIdentity = "identity"
	OpCreate   = "found" // the cluster
	OpRestore  = "restore"
	OpAdmit    = "admit"
	OpStart    = "start"
	OpRestart  = "restart"
	OpRole     = "role"
	OpLabels   = "labels"
	OpVerify   = "verify"
	OpPublic   = "public address" // once all hosts are done
	OpCatchUp  = "catch up"       // with the cluster's other engines, before the next one is upgraded
	OpLeave    = "leave"
	OpRemove   = "remove"
	OpDelete   = "delete" // what is left in Docker
)

// Op is one step on a host. Plans have only those that are not done yet.
type Op struct {
	Kind string `json:"op"`
	Text string `json:"text"`
}

// plan returns the steps for a host, in order. first is true for the host that a
// new cluster is created on; node is the cluster's record of the host, or nil.
func plan(s *HostState, o *Options, first bool, node *api.Node) []Op {
	var ops []Op
	do := func(kind, format string, args ...any) { ops = append(ops, Op{kind, fmt.Sprintf(format, args...)}) }
	f := s.Facts
	b := o.Binaries[f.Arch]

	if o.InstallDocker && f.Docker == "" {
		if f.DockerInstalled == dockerEngine {
			do(OpDocker, "start Docker, which is installed")
		} else {
			do(OpDocker, "install Docker with %s", f.Packages)
		}
	}
	if o.installsRestic(f) {
		do(OpRestic, "install %s with %s", strings.Join(f.lacks(backupPrograms...), " and "), f.Packages)
	}
	needsRestart := false
	switch {
	case f.Binary == "":
		do(OpUpload, "upload orch for %s (%d MiB) to %s", f.Arch, (b.Size+1<<20-1)>>20, o.binary())
	case f.Binary != b.Sum:
		do(OpUpload, "replace %s (%s)", o.binary(), f.Version)
		needsRestart = true
	}
	restores := first && o.Restore != nil
	if restores { // before the service, so that a wrong key leaves nothing that starts at boot
		do(OpIdentity, "create the node's id and key in %s", o.DataDir)
		do(OpRestore, "restore the cluster from %s with it as the first engine, at %s",
			o.Restore.From, s.engineAddress(o.Port))
		needsRestart = true
	}
	if f.Init == initSystemd && (f.Unit != sum(o.unit()) || !f.Enabled) {
		do(OpService, "write and enable %s", unitPath)
		needsRestart = true
	} else if f.Init != initSystemd && f.Supervisor != sum(o.supervise()) {
		do(OpService, "write %s, started at boot by %s", o.supervisor(), f.Init)
		needsRestart = true
	}

	if s.removed {
		do(OpLeave, "have orch end the tasks of its removed node")
	}
	isMember := f.clusterID() != "" && !s.removed
	if !isMember && !restores {
		do(OpIdentity, "create the node's id and key in %s", o.DataDir)
		if first {
			do(OpCreate, "create cluster %q with it as the first engine, at %s", o.Cluster, s.engineAddress(o.Port))
		} else {
			do(OpAdmit, "admit it as %s %q and install its certificate", api.RoleName(s.Role), s.Name)
		}
		needsRestart = true
	}

	problem := f.Process.problem(f, b)
	switch {
	case f.Status == nil:
		do(OpStart, "start orch")
		do(OpVerify, "verify that it is up")
	case needsRestart:
		do(OpRestart, "restart orch; tasks keep running")
		do(OpVerify, "verify that it is up")
	case problem != "":
		do(OpRestart, "restart orch, as %s; tasks keep running", problem)
		do(OpVerify, "verify that it is up")
	}
	if node != nil && node.Role != s.Role {
		do(OpRole, "change its role from %s to %s", api.RoleName(node.Role), api.RoleName(s.Role))
	}
	// A host that joins gets its labels with OpAdmit.
	if missing := missingLabels(s, node); len(missing) > 0 && (node != nil || first) {
		do(OpLabels, "set %s", strings.Join(missing, ", "))
	}
	if a := publicAddress(s, node); a != nil {
		do(OpPublic, "set its public address to %s", a.Text())
	}
	return ops
}

// missingLabels returns the labels of the line that the node lacks, as "key=value".
func missingLabels(s *HostState, node *api.Node) []string {
	var missing []string
	for _, k := range slices.Sorted(maps.Keys(s.Labels)) {
		if v := s.Labels[k]; node == nil || node.Labels[k] != v {
			missing = append(missing, k+"="+v)
		}
	}
	return missing
}
