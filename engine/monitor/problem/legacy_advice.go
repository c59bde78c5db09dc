// Legacy: engines up to 0.2.0 send their advice about volumes and backups only as text, and none about nodes.

package problem

import (
	"strings"

	"orch/engine/api"
)

// advised is the status of a volume or of its backups.
type advised interface {
	GetAdvice() string
	GetAdviceCode() string
}

// adviceCode returns the advice_code of a status. If an older engine has sent it, the code is derived from the text.
func adviceCode(status advised, about Subject) string {
	if code := status.GetAdviceCode(); code != "" {
		return code
	}
	text := status.GetAdvice()
	names := func(command string) bool { return strings.Contains(text, "`orch "+command+" "+about.ID+"`") }
	switch {
	case names("backup run"):
		return api.AdviceRunBackup
	case names("backup verify"):
		return api.AdviceVerifyBackup
	case names("volume recover"):
		return api.AdviceRecoverVolume
	case text == "see `orch ps "+about.Stack+"`":
		return api.AdviceInspectTasks
	case text == "see `orch volume ls`":
		return api.AdviceInspectVolume
	}
	return api.AdviceManual
}

// safeAdvice returns the advice about a volume on a node that is down, without the steps that discard its data.
func safeAdvice(v *api.VolumeStatus) string {
	if v.SafeAdvice != "" {
		return v.SafeAdvice
	}
	if v.AdviceCode != "" {
		return v.Advice // it has no such steps yet
	}
	text, _, _ := strings.Cut(v.Advice, "; if the data is lost")
	return text
}

// untriedRemovalSteps returns how to do without a node that is down. The step that discards the most comes last.
func untriedRemovalSteps(n *api.Node, volumes []*api.VolumeStatus) (steps []string) {
	var hasReplicas bool
	var recoverable []string
	var lost []string // the volumes that nothing brings back
	for _, v := range volumes {
		if v.Row.NodeId != n.Id || v.Problem == "" {
			continue
		}
		switch {
		case adviceCode(v, subject(KindVolume, v.Id)) == api.AdviceRecoverVolume:
			recoverable = append(recoverable, v.Id)
		case v.Replica: // its service can fill a new copy from its peers
			hasReplicas = true
		default:
			lost = append(lost, v.Id)
		}
	}
	preparation := ""
	if hasReplicas {
		preparation = "add a node unless one is spare, and "
	}
	if len(recoverable) > 0 { // this command also has the replicas filled
		recovery := "run `orch volume recover --from " + n.Name + "`"
		steps = append(steps, preparation+recovery)
	} else if hasReplicas {
		steps = append(steps, preparation+"run `orch volume abandon --replicas --node "+n.Name+"`")
	}
	removal := "run `orch node rm " + n.Name + "`"
	if len(lost) > 0 {
		removal += "; as a last resort, `orch node rm " + n.Name + " --abandon-volumes` gives up " + volumeList(lost)
	}
	return append(steps, removal)
}
