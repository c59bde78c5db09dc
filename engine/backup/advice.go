package backup

import "orch/engine/api"

// advice is what an operator can do about a problem. The zero value is none.
type advice struct {
	code string // as BackupStatus.advice_code
	text string // with its commands in backticks
}

// manualAdvice returns advice for which clients have neither a button nor a link.
func manualAdvice(text string) advice { return advice{api.AdviceManual, text} }

func adviseBackup(subject string) advice {
	return advice{api.AdviceRunBackup, "run `orch backup run " + subject + "`"}
}

func adviseVerification(subject string) advice {
	return advice{api.AdviceVerifyBackup, "run `orch backup verify " + subject + "`"}
}

func adviseTaskList(stack string) advice {
	return advice{api.AdviceInspectTasks, "see `orch ps " + stack + "`"}
}

func adviseVolumeList() advice { return advice{api.AdviceInspectVolume, "see `orch volume ls`"} }

// afterFix returns the advice for a run that would only fail again if it were repeated now.
func (a advice) afterFix() advice { return advice{a.code, "fix the cause, then " + a.text} }

// problem is what is wrong with the backups of a track. The zero value is none.
type problem struct {
	text   string
	advice advice
}

func (p problem) exists() bool { return p.text != "" }

// writeTo puts the problem into a status.
func (p problem) writeTo(status *api.BackupStatus) {
	status.Problem = p.text
	status.Advice = p.advice.text
	status.AdviceCode = p.advice.code
}
