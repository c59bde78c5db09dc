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

// plan returns the steps for a host, in order. isFounder is true for the host that a
// new cluster is created on; node is the cluster's record of the host, or nil.
func plan(s *HostState, o *Options, isFounder bool, node *api.Node) []Op {
	p := &planner{host: s, o: o}
	p.installPackages()
	p.installBinary()
	restores := isFounder && o.Restore != nil
	if restores { // before the service, so that a wrong key leaves nothing that starts at boot
		p.enterCluster(OpRestore, "restore the cluster from %s with it as the first engine, at %s",
			o.Restore.From, s.engineAddress(o.Port))
	}
	p.installService()

	if s.removed {
		p.add(OpLeave, "have orch end the tasks of its removed node")
	}
	isMember := s.Facts.clusterID() != "" && !s.removed
	if !isMember && !restores {
		if isFounder {
			p.enterCluster(OpCreate, "create cluster %q with it as the first engine, at %s",
				o.Cluster, s.engineAddress(o.Port))
		} else {
			p.enterCluster(OpAdmit, "admit it as %s %q and install its certificate", api.RoleName(s.Role), s.Name)
		}
	}
	p.startDaemon()

	if node != nil && node.Role != s.Role {
		p.add(OpRole, "change its role from %s to %s", api.RoleName(node.Role), api.RoleName(s.Role))
	}
	// A host that joins gets its labels with OpAdmit.
	if missing := missingLabels(s, node); len(missing) > 0 && (node != nil || isFounder) {
		p.add(OpLabels, "set %s", strings.Join(missing, ", "))
	}
	if a := publicAddress(s, node); a != nil {
		p.add(OpPublic, "set its public address to %s", a.Text())
	}
	return p.ops
}

// A planner collects the steps of one host. Its methods only add steps, and change nothing on the host.
type planner struct {
	host         *HostState
	o            *Options
	ops          []Op
	needsRestart bool // a step changes something that the daemon only reads when it starts
}

func (p *planner) add(kind, format string, args ...any) {
	p.ops = append(p.ops, Op{kind, fmt.Sprintf(format, args...)})
}

func (p *planner) installPackages() {
	f, o := p.host.Facts, p.o
	if o.InstallDocker && f.Docker == "" {
		if f.DockerInstalled == dockerEngine {
			p.add(OpDocker, "start Docker, which is installed")
		} else {
			p.add(OpDocker, "install Docker with %s", f.Packages)
		}
	}
	if o.installsRestic(f) {
		p.add(OpRestic, "install %s with %s", strings.Join(f.lacks(backupPrograms...), " and "), f.Packages)
	}
}

func (p *planner) installBinary() {
	f, o := p.host.Facts, p.o
	b := o.Binaries[f.Arch]
	switch {
	case f.Binary == "":
		const mib = 1 << 20
		roundedUp := (b.Size + mib - 1) / mib
		p.add(OpUpload, "upload orch for %s (%d MiB) to %s", f.Arch, roundedUp, o.binary())
	case f.Binary != b.Sum:
		p.add(OpUpload, "replace %s (%s)", o.binary(), f.Version)
		p.needsRestart = true
	}
}

func (p *planner) installService() {
	f, o := p.host.Facts, p.o
	if f.Init == initSystemd && (f.Unit != sum(o.unit()) || !f.Enabled) {
		p.add(OpService, "write and enable %s", unitPath)
		p.needsRestart = true
	} else if f.Init != initSystemd && f.Supervisor != sum(o.supervise()) {
		p.add(OpService, "write %s, started at boot by %s", o.supervisor(), f.Init)
		p.needsRestart = true
	}
}

// enterCluster adds a step that makes the host a node, after the one that creates the key for it.
func (p *planner) enterCluster(kind, format string, args ...any) {
	p.add(OpIdentity, "create the node's id and key in %s", p.o.DataDir)
	p.add(kind, format, args...)
	p.needsRestart = true
}

// startDaemon has to follow the methods that set needsRestart.
func (p *planner) startDaemon() {
	f := p.host.Facts
	problem := f.Process.problem(f, p.o.Binaries[f.Arch])
	switch {
	case !f.isDaemonUp():
		p.add(OpStart, "start orch")
	case p.needsRestart:
		p.add(OpRestart, "restart orch; tasks keep running")
	case problem != "":
		p.add(OpRestart, "restart orch, as %s; tasks keep running", problem)
	default:
		return
	}
	p.add(OpVerify, "verify that it is up")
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
