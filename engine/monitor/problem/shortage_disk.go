package problem

import (
	"orch/engine/advice"
	"orch/engine/api"
	"orch/internal/shellwords"
)

// diskShortage returns the finding about a disk that lacks space or inodes, or will soon.
func (ev *Evidence) diskShortage(n *api.Node, s *api.Shortage) Finding {
	node := subject(KindNode, n.Name)
	disk := "the disk of " + s.Path
	if s.Path == "/" {
		disk = "the root disk"
	}
	isOut, willBeOut := " is nearly full", " will be full "
	if s.IsExhausted() {
		isOut = " is full"
	}
	if s.Resource == api.ResourceInodes {
		isOut, willBeOut = " has nearly no inodes left for new files", " will have no inodes left for new files "
		if s.IsExhausted() {
			isOut = " has no inodes left for new files"
		}
	}
	detail := useText(s) + ev.consumersText(s)
	var f Finding
	if s.NearlyFull {
		f = node.finding(CodeDiskFull, disk+isOut+", so writes may fail: "+detail, ev.diskAdvice(n, s))
	} else {
		f = shortageNote(node, CodeDiskFilling, disk+willBeOut+ev.forecastText(s)+"; "+detail, ev.diskAdvice(n, s))
	}
	if len(s.Consumers) > 0 { // only the engine can tell whether a volume can move, and where
		f = f.withSteps(copyOf(s.Consumers[0], n, ev.Volumes).GetMoreRoom().GetSteps()...)
	}
	f = f.withSteps(advice.ForTrash(n, ev.Trash)...)
	f.disk = s.Resource + " " + s.Path
	// The root disk keeps the row that a node's only full disk had before nodes reported shortages, so that an upgrade
	// doesn't end its alarm.
	if s.Path != "/" || s.Resource != api.ResourceDisk {
		f.part = f.disk
	}
	return f
}

// diskAdvice says how to make room on a disk, depending on what takes it up.
func (ev *Evidence) diskAdvice(n *api.Node, s *api.Shortage) string {
	if c := culpritOf(s); c != nil {
		return ev.consumerAdvice(n, s, c)
	}
	advice := searchAdvice(s, s.Path)
	if s.HasImages {
		advice += "; `orch image prune` removes unused images"
	}
	if len(s.Consumers) > 0 { // it is only a small part, but may be the one that has filled the last of the room
		advice += "; as for " + consumerName(s.Consumers[0]) + ", " + ev.consumerAdvice(n, s, s.Consumers[0])
	}
	return advice
}

// searchAdvice says how to find what takes up a folder of a host.
func searchAdvice(s *api.Shortage, folder string) string {
	du := "du -xh -d 2 "
	if s.Resource == api.ResourceInodes {
		du = "du -x --inodes -d 2 "
	}
	return "on its host, `" + du + shellwords.Quote(folder) + "` shows what takes it up; " +
		"delete that, or enlarge the disk"
}

func (ev *Evidence) consumerAdvice(n *api.Node, s *api.Shortage, c *api.Consumer) string {
	isContainer := ev.serviceOf(subject(KindService, c.Service)).GetRuntime() == api.RuntimeDocker
	switch {
	case c.TaskEnded && isContainer:
		return "its container is kept for debugging; on its host, `docker container prune --filter " +
			shellwords.Quote("label=orch.task="+c.Name) + "` removes it"
	case c.TaskEnded:
		return "its files are kept for debugging, until its service has replaced a few more tasks; " +
			"make room by deleting other data, or enlarge the disk"
	case c.Kind == api.ConsumerLayer:
		return "the task writes outside its volumes; delete those files with `orch exec " + shellwords.Quote(c.Name) +
			"`, or enlarge the disk"
	case c.Kind == api.ConsumerLog:
		return logAdvice(c.Name, isContainer && s.IsExhausted())
	case isHostFolder(c):
		return searchAdvice(s, c.Name)
	case copyOf(c, n, ev.Volumes) == nil && copyOf(c, n, ev.Trash) != nil:
		return "that volume is in the trash now, where it still takes up room"
	default: // the volume may be a database or its archive, which deleting files by hand would damage
		return "enlarge the disk, or delete data through the service that uses the volume"
	}
}

// logAdvice says how to limit the log of a task. That takes a deployment, whose containers can't be created while
// Docker's disk is full.
func logAdvice(task string, isDockerFull bool) string {
	advice := "`orch logs " + shellwords.Quote(task) + " --tail 20` shows what it writes; " +
		"a lower `max-size` in its option `log` limits that"
	if !isDockerFull {
		return advice
	}
	// The older files of a log have a suffix. For a driver without a LogPath, xargs runs nothing.
	command := "docker ps -qf " + shellwords.Quote("label=orch.task="+task) +
		` | xargs docker inspect -f '{{.LogPath}}' | xargs -I{} sh -c 'truncate -s 0 "$0"*' {}`
	return advice + "; to make room for that deployment, first discard the log on its host with `" + command + "`"
}

// copyOf returns the status of the volume that a consumer on a node stands for, or nil.
func copyOf(c *api.Consumer, n *api.Node, all []*api.VolumeStatus) *api.VolumeStatus {
	for _, v := range all {
		if v.Id == c.Name && v.Row.NodeId == n.Id {
			return v
		}
	}
	return nil
}
