package compose

import "strings"

// signalsByNumber has the signals that a playbook accepts. The numbers apply to Linux on amd64 and arm64 (see
// signal(7)), because the tasks run there, whichever system imports the project.
var signalsByNumber = map[string]string{
	"1": "SIGHUP", "2": "SIGINT", "3": "SIGQUIT", "6": "SIGABRT", "9": "SIGKILL", "10": "SIGUSR1", "12": "SIGUSR2",
	"13": "SIGPIPE", "14": "SIGALRM", "15": "SIGTERM", "18": "SIGCONT", "19": "SIGSTOP", "20": "SIGTSTP",
	"21": "SIGTTIN", "22": "SIGTTOU", "28": "SIGWINCH", "30": "SIGPWR", "37": "SIGRTMIN+3",
}

// signalName returns a signal as a playbook spells it. Docker also accepts "term" and "15" for SIGTERM.
func signalName(signal string) string {
	if name, isKnown := signalsByNumber[signal]; isKnown {
		return name
	}
	if isDigits(signal) {
		return signal // the playbook's error then shows what the user has written
	}
	return "SIG" + strings.TrimPrefix(strings.ToUpper(signal), "SIG")
}
