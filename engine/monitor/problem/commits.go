package problem

import (
	"fmt"
	"time"
)

// stallNotice is how long changes may wait without any commit before that is a problem.
const stallNotice = 5 * time.Second

// isStalled reports whether the cluster has a leader that can't commit.
func (ev *Evidence) isStalled() bool { return ev.Info.CommitStall.AsDuration() >= stallNotice }

// IsLed reports whether the cluster has a leader that works. Only that can ask nodes.
func (ev *Evidence) IsLed() bool { return ev.Info.Leader != "" && !ev.isStalled() }

func (ev *Evidence) examineCommits(add func(Finding)) {
	if !ev.isStalled() {
		return
	}
	advice := "check the leader's disk"
	if len(ev.Info.Engines) > 1 {
		advice = "a large release on a slow link only needs time; otherwise check the engines' disks, and the " +
			"bandwidth and MTU between them"
	}
	problem := fmt.Sprintf("changes are waiting, and the leader has committed nothing for %s, "+
		"so tasks that fail aren't replaced, and `orch ps` may be outdated",
		ev.Info.CommitStall.AsDuration().Round(time.Second))
	add(subject(KindCluster, "").finding(CodeCommitsStalled, problem, advice).critical())
}
