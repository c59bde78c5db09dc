package playtest

import (
	"regexp"
	"strings"

	"go.starlark.net/starlark"
)

// rewordings leads from today's wording of reasons to the released one, which users' tests compare. The patterns are
// narrow, so that they leave a strategy's own texts alone.
var rewordings = []struct {
	hint     string // part of every match; it spares most texts the pattern
	pattern  *regexp.Regexp
	released string
}{
	{"interrupted", regexp.MustCompile(`interrupted by the rollback`), "the rollout is rolled back"},
	{"for the rollback", regexp.MustCompile(`(the rollback failed too: .*?); reason for the rollback: .*`), "$1"},
	{"was rolled", regexp.MustCompile(`(release \d+) was rolled back`), "$1 is rolled back"},
	{"restarting", regexp.MustCompile(`restarting (in a moment|after \d+ failures)`), "restarts $1"},
	{"making", regexp.MustCompile(`making (room for the next version)`), "makes $1"},
	{"0 replicas", regexp.MustCompile(`(has a task), which it won't at 0 replicas: run .orch [^=]+=1.`), "$1"},
	{"created", regexp.MustCompile(`: its new task hasn't been created yet`), ": it has no task of its version yet"},
	{"the old task",
		regexp.MustCompile(`: its new task is waiting for the old task \S+ to stop(, which counts against max_surge)?`),
		": it has no task of its version yet"},
	{"prepared, and", regexp.MustCompile(`prepared, and waiting for the task before it to stop`), "being prepared"},
	{"so far", regexp.MustCompile(`(\d+ of \d+) so far, `), "$1 are, "},
	{"its repl", regexp.MustCompile(`its replacement has to wait:`), "its successor waits:"},
	{"its repl", regexp.MustCompile(`its replacement can't start yet:`), "its successor"},
	{"pausing", regexp.MustCompile(`(^|is updating: |Z\): )pausing (for \d\w*)( \(|;|$)`), "${1}pauses $2$3"},
	{"no operator", regexp.MustCompile(`(Z\): )no operator promoted`), "${1}" + awaitsOperator + "promote"},
	{"no operator", regexp.MustCompile(`(Z\): )no operator sent (\S+) the signal`),
		"${1}" + awaitsOperator + "signal $2"},
	{"analyzing", regexp.MustCompile(`analyzing (.*: \d+ of \d+ samples)`), "watches $1"},
	{"waiting", regexp.MustCompile(`waiting for old tasks to stop and (make room)`), "waits until tasks that go $1"},
	{", after", regexp.MustCompile(`(its turn didn't come|updating: waiting for its turn in release \d+), `), "$1: "},
	{"waiting", regexp.MustCompile(`(\w\.[\w-]+) is waiting`), "$1 waits"},
	{"waiting", regexp.MustCompile(`waiting for (\d+) tasks` + toBeHealthy), "waits until $1 slots are healthy"},
	{"waiting", regexp.MustCompile(`waiting for (\S+\.\S+ and \S+)` + toBeHealthy), "waits until $1 are healthy"},
	{"waiting", regexp.MustCompile(`waiting for (\S+\.\S+)` + toBeHealthy), "waits until $1 is healthy"},
	{"waiting", regexp.MustCompile(`waiting (for (an operator: orch|its turn in|its first good|the \w+ of volume)|` +
		`until (job ("|task)|the move, |\S+ (is \w+:|has (a task|a node|ended|stopped using)|which was lost))|` +
		`a few seconds for its former)`), "waits $1"},
	{"start", regexp.MustCompile(`(took longer than its timeout of \w+): \S+ (never started|waited \w+ to start).*`),
		"$1"},
	{"depends_on", regexp.MustCompile(`\(longer than the (timeout of \w+) in depends_on\)`), "(longer than its $1)"},
	{"--stop", regexp.MustCompile(`(moves both), and --stop stops the task`), "$1"},
	{"doctor",
		regexp.MustCompile(`("(\S+)", which holds volume "([^"]+)", is down: bring it back, or) see .orch doctor.`),
		"$1 start on an empty one with `orch volume abandon $3 --node $2`"},
	{"doctor", regexp.MustCompile(`(out of reach on node "([^"]+)": bring that node back, or) see .orch doctor.`),
		"$1 have the other replicas fill an empty one with `orch volume abandon --replicas --node $2`"},
	{"has a backup", regexp.MustCompile(`; volume "([^"]+)" has a backup`), "; if the data is gone for good, " +
		"`orch volume recover $1` brings it back from its backup, so try that before you abandon it"},
	{"was removed", regexp.MustCompile(`(cannot move volume "([^"]+)": .*; let the node join again), ` + orImport),
		"$1, restore a backup with `orch volume import`, or give the data up with `orch volume abandon $2`"},
	{"is missing", regexp.MustCompile(`("([^"]+)"(?:: it|, which) is missing on node \S+ put it back), ` + orImport),
		"$1, restore a backup with `orch volume import`, or give it up with `orch volume abandon $2`"},
	{"is in progress", regexp.MustCompile(`release \d+ of stack \S+ is in progress; try again when it has ended$`),
		"$0 (`orch rollout abort` ends a rollout that is stuck)"},
	{"in the trash", regexp.MustCompile(`^volume "([^"]+)" is in the trash$`),
		"$0; `orch volume undelete $1` brings it back"},
	{"last pass", regexp.MustCompile(`, plus the time that they take to start(\), longer than the limit of \S+;)`),
		"$1 it keeps copying in case the load drops;"},
	{"to restore", regexp.MustCompile(`ended, to restore the snapshot`), "ended, as the data goes back"},
	{"", regexp.MustCompile(`(` + beforeDuration + `\d+h)\b`), "${1}0m"},
	{"", regexp.MustCompile(`(` + beforeDuration + `(\d+h)?\d+m)\b`), "${1}0s"},
}

const (
	awaitsOperator = "waits for an operator: orch rollout "
	orImport       = "or load an archive with `orch volume import`"
	toBeHealthy    = ` to (?:become|stay) healthy`
	beforeDuration = `(?:its timeout of |(?:could not start|didn't finish|wasn't ready) within |no heartbeat for |` +
		`gave up after waiting for |max_pause \(|--max-stop |pauses for |(?:is|are) healthy for |` +
		`stopped for about (?:\w+ \()?|longer than the limit of )`
)

// releasedText returns a text of the engine as tests see it.
func releasedText(text string) starlark.String {
	for _, r := range rewordings {
		if strings.Contains(text, r.hint) {
			text = r.pattern.ReplaceAllString(text, r.released)
		}
	}
	return starlark.String(text)
}
