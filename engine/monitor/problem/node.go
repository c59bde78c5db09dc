package problem

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/volume/drain"
	"orch/internal/span"
)

// certificateLeft is how long before its end a node's certificate should have been renewed.
const certificateLeft = 24 * time.Hour

// restartAdvice is for a host on which orch doesn't respond. Not every host has systemd.
const restartAdvice = "check its host (with systemd: `systemctl status orch`), " +
	"or start orch there with `orch bootstrap HOSTS`"

// NodeDown returns the finding about a node that is down, for a caller that knows nothing else about the cluster.
func NodeDown(n *api.Node, now time.Time) Finding {
	f := outageOfNode(n, now)
	if drain.MayBeLost(n, now) {
		f.Advice += "; if it is gone for good, `orch doctor` says how to do without it"
	}
	return f
}

// outageOfNode returns the finding about a node that is down, with the advice that brings it back.
func outageOfNode(n *api.Node, now time.Time) Finding {
	problem := downFor(n, now) + ", because it stopped sending heartbeats"
	advice := restartAdvice
	if n.Availability == api.NodeDrain {
		problem += "; it is drained"
		advice = "if it is rebooting, run `orch node activate " + n.Name + "` once it is up; otherwise " + advice
	}
	return subject(KindNode, n.Name).finding(CodeNodeDown, problem, advice).groupedByCode().critical().asCause().
		plannedIf(drain.IsPlannedStop(n, n.LastOutage))
}

func downFor(n *api.Node, now time.Time) string {
	return "it has been down for " + span.Coarse(now.Sub(n.StatusSince.AsTime()))
}

// nodeDown returns the finding about a node that is down, without its consequences. No other finding says how to give
// up the node's volumes, and this one only does once the node has been down for longer than a reboot takes.
func (ev *Evidence) nodeDown(n *api.Node) Finding {
	f := outageOfNode(n, ev.Now)
	if ev.Info.GetLeader() == "" {
		return f // the cluster accepts no command
	}
	leader := ev.leaderName()
	checkPath := fmt.Sprintf("check the network between %s and the leader %s, on both hosts", n.Name, leader)
	if path := ev.brokenPathTo(n); path != nil {
		// The host is up, so it needs no restart, and giving up its volumes would lose data for no reason.
		f.Problem = downFor(n, ev.Now) + ", because its heartbeats don't arrive: " + path.Text
		f.Advice = checkPath
		if n.Availability == api.NodeDrain {
			f.Problem += "; it is drained"
		}
		f.Group = path.Text // the evidence doesn't apply to other nodes that are down
		return f
	}
	// Only the leader gets heartbeats, so without other evidence it can't tell a dead host from a broken path.
	if leader != "" && n.Availability != api.NodeDrain {
		f.Advice += "; if orch runs there, " + checkPath
	}
	tried := ev.NodeAdvice[n.Id]
	if len(tried.GetSteps()) > 0 {
		f.Steps = []*api.AdviceStep{{Effect: f.Advice}} // bringing the node back is the only step that loses nothing
		f = f.withSteps(tried.Steps...)
	}
	mayBeLost := drain.MayBeLost(n, ev.Now)
	hasVolumes := slices.ContainsFunc(ev.Volumes, func(v *api.VolumeStatus) bool { return v.Row.NodeId == n.Id })
	switch {
	case mayBeLost && tried == nil:
		f.Advice += "; if it is gone for good, " + strings.Join(untriedRemovalSteps(n, ev.Volumes), "; then ")
	case !mayBeLost && hasVolumes:
		f.Advice += "; once it has been down for 5 minutes, " +
			"`orch doctor` also says how to do without it and its volumes"
	}
	return f
}

func (ev *Evidence) examineNode(n *api.Node, add func(Finding)) {
	node := subject(KindNode, n.Name)
	if n.Status == api.NodeDown {
		add(ev.nodeDown(n))
		return // what it said about itself is old
	}
	if why := LostNodeAddress(n); why != "" {
		add(node.finding(CodeAddressLost, why, AdvertiseHint))
	}
	if n.Facts.GetExecutableMissing() {
		add(missingBinaryNote(n))
	}
	if why := strings.ReplaceAll(ev.Unfit[n.Id], "\n", "; "); why != "" {
		unfit := node.finding(CodeEngineUnfit, why,
			"fix that on its host, for example by freeing space or repairing its disk").groupedByCode()
		if spec.IsUnwritable(n) { // examineRuntimes reports the disk
			unfit = unfit.causedBy(node)
		}
		add(unfit)
	}
	ev.examineRuntimes(n, add)
	ev.examineShortages(n, add)
	examineLimits(n, add)
	if why := spec.WhyIsolated(n); why != "" && ev.NeedsDocker() {
		add(node.finding(CodeRuntimeUnusable, "it can't connect to containers",
			`use health.cmd() and ports with mode = "host", or Docker Engine running as root`).withDetail(why))
	}
	if spec.HasPodman(n) && ev.NeedsDocker() {
		add(node.finding(CodeRuntimeUnusable, "Podman is not supported: "+spec.PodmanLimits, "install Docker Engine"))
	}
	for _, port := range n.Facts.GetPlane().GetClosed() {
		add(node.finding(CodePortClosed,
			fmt.Sprintf("orch can't listen on the published port %d", port.Port),
			"stop the other program there, or publish another port").withDetail(port.Why))
	}
	if until := n.Facts.GetCertificateUntil(); until != nil && until.AsTime().Before(ev.Now.Add(certificateLeft)) {
		end := until.AsTime().Local().Format(time.DateTime)
		add(node.finding(CodeCertificateNotRenewed, "its certificate expires at "+end+" and wasn't renewed",
			"on its host, run `journalctl -u orch`"))
	}
}

// missingBinaryNote is only a note, because a running orch starts its children from the deleted file.
func missingBinaryNote(n *api.Node) Finding {
	f := subject(KindNode, n.Name).finding(CodeBinaryMissing,
		"orch still runs there, but may not start after a reboot, because its binary is gone",
		"put it back, or install it again with `orch bootstrap HOSTS`").withDetail(n.Facts.Executable)
	f.Severity = Note
	return f
}

// examineRuntimes adds the runtimes of a node that report an error.
func (ev *Evidence) examineRuntimes(n *api.Node, add func(Finding)) {
	node := subject(KindNode, n.Name)
	for _, r := range n.Facts.GetRuntimes() {
		if r.Unwritable {
			f := node.finding(CodeRuntimeUnusable, "it can't start tasks", "on its host, `dmesg` shows why; "+
				"if the disk only hangs, this ends as soon as it responds again; otherwise "+
				"run `orch node drain "+n.Name+"`, repair the disk, and restart the host")
			f.suspect = "the disk of " + n.Name // the tasks that still run there can't write either
			add(f.withDetail(r.Error).asCause())
			break // the runtimes usually share their disk
		}
		if r.Name == api.RuntimeDocker && r.Error != "" && ev.NeedsDocker() { // processes need no Docker
			add(node.finding(CodeRuntimeUnusable, "Docker can't be used",
				"on its host, run `systemctl status docker`").withDetail(r.Error).asCause().
				plannedIf(drain.IsPlannedStop(n, n.LastRuntimeOutage)))
		}
	}
}

// examineDisks adds the disks that a node's runtimes call nearly full. Older agents report no others, and no task may
// be using Docker's yet. The runtime process keeps its files in orch's data folder, which is usually on the same disk
// as Docker's. So that disk is only reported if Docker's isn't.
func (ev *Evidence) examineDisks(n *api.Node, add func(Finding)) {
	node := subject(KindNode, n.Name)
	emptyTrash := advice.ForTrash(n, ev.Trash)
	full := map[string][]string{} // folders, by runtime
	for _, r := range n.Facts.GetRuntimes() {
		full[r.Name] = r.FullFolders
	}
	if len(full[api.RuntimeDocker]) > 0 && ev.NeedsDocker() {
		for _, folder := range full[api.RuntimeDocker] {
			add(node.finding(CodeDiskFull,
				"the disk of "+folder+" is full or nearly full, so tasks may fail to start",
				"run `orch image prune`; if that isn't enough, enlarge the disk or delete other data "+
					"(on its host, `docker system df` shows what Docker uses)").withSteps(emptyTrash...))
		}
		return
	}
	for _, folder := range full[api.RuntimeProcess] {
		add(node.finding(CodeDiskFull, "the disk of "+path.Dir(folder)+" is full or nearly full, so writes may fail",
			"enlarge the disk, or delete other data on it").withSteps(emptyTrash...))
	}
}

// NeedsDocker reports whether any service runs in containers.
func (ev *Evidence) NeedsDocker() bool {
	for _, s := range ev.Stacks {
		for _, svc := range s.Services {
			if svc.Runtime == api.RuntimeDocker {
				return true
			}
		}
	}
	return false
}
