package playtest

import (
	"strings"

	"go.starlark.net/starlark"

	"orch/internal/lazyregexp"
)

// rewordings leads from today's wording of reasons to the released one, which users' tests compare. The patterns are
// narrow, so that they leave a strategy's own texts alone.
var rewordings = []struct {
	hint     string // part of every match; it spares most texts the pattern
	pattern  *lazyregexp.Regexp
	released string
}{
	{"interrupted", lazyregexp.New(`interrupted by the rollback`), "the rollout is rolled back"},
	{"for the rollback", lazyregexp.New(`(the rollback failed too: .*?); reason for the rollback: .*`), "$1"},
	{"was rolled", lazyregexp.New(`(release \d+) was rolled back`), "$1 is rolled back"},
	{"restarting", lazyregexp.New(`restarting (in a moment|after \d+ failures)`), "restarts $1"},
	{"making", lazyregexp.New(`making (room for the next version)`), "makes $1"},
	{"0 replicas", lazyregexp.New(`(has a task), which it won't at 0 replicas: run .orch [^=]+=1.`), "$1"},
	{"created", lazyregexp.New(`: its new task hasn't been created yet`), ": it has no task of its version yet"},
	{"the old task",
		lazyregexp.New(`: its new task is waiting for the old task \S+ to stop(, which counts against max_surge)?`),
		": it has no task of its version yet"},
	{"prepared, and", lazyregexp.New(`prepared, and waiting for the task before it to stop`), "being prepared"},
	{"so far", lazyregexp.New(`(\d+ of \d+) so far, `), "$1 are, "},
	{"its repl", lazyregexp.New(`its replacement has to wait:`), "its successor waits:"},
	{"its repl", lazyregexp.New(`its replacement can't start yet:`), "its successor"},
	{"pausing", lazyregexp.New(`(^|is updating: |Z\): )pausing (for \d\w*)( \(|;|$)`), "${1}pauses $2$3"},
	{"no operator", lazyregexp.New(`(Z\): )no operator promoted`), "${1}" + awaitsOperator + "promote"},
	{"no operator", lazyregexp.New(`(Z\): )no operator sent (\S+) the signal`),
		"${1}" + awaitsOperator + "signal $2"},
	{"analyzing", lazyregexp.New(`analyzing (.*: \d+ of \d+ samples)`), "watches $1"},
	{"waiting", lazyregexp.New(`waiting for old tasks to stop and (make room)`), "waits until tasks that go $1"},
	{", after", lazyregexp.New(`(its turn didn't come|updating: waiting for its turn in release \d+), `), "$1: "},
	{"waiting", lazyregexp.New(`(\w\.[\w-]+) is waiting`), "$1 waits"},
	{"waiting", lazyregexp.New(`waiting for (\d+) tasks` + toBeHealthy), "waits until $1 slots are healthy"},
	{"waiting", lazyregexp.New(`waiting for (\S+\.\S+ and \S+)` + toBeHealthy), "waits until $1 are healthy"},
	{"waiting", lazyregexp.New(`waiting for (\S+\.\S+)` + toBeHealthy), "waits until $1 is healthy"},
	{"waiting", lazyregexp.New(`waiting (for (an operator: orch|its turn in|its first good|the \w+ of volume)|` +
		`until (job ("|task)|the move, |\S+ (is \w+:|has (a task|a node|ended|stopped using)|which was lost))|` +
		`a few seconds for its former)`), "waits $1"},
	{"start", lazyregexp.New(`(took longer than its timeout of \w+): \S+ (never started|waited \w+ to start).*`),
		"$1"},
	{"depends_on", lazyregexp.New(`\(longer than the (timeout of \w+) in depends_on\)`), "(longer than its $1)"},
	{"--stop", lazyregexp.New(`(moves both), and --stop stops the task`), "$1"},
	{"doctor",
		lazyregexp.New(`("(\S+)", which holds volume "([^"]+)", is down: bring it back, or) see .orch doctor.`),
		"$1 start on an empty one with `orch volume abandon $3 --node $2`"},
	{"doctor", lazyregexp.New(`(out of reach on node "([^"]+)": bring that node back, or) see .orch doctor.`),
		"$1 have the other replicas fill an empty one with `orch volume abandon --replicas --node $2`"},
	{"has a backup", lazyregexp.New(`; volume "([^"]+)" has a backup`), "; if the data is gone for good, " +
		"`orch volume recover $1` brings it back from its backup, so try that before you abandon it"},
	{"was removed", lazyregexp.New(`(cannot move volume "([^"]+)": .*; let the node join again), ` + orImport),
		"$1, restore a backup with `orch volume import`, or give the data up with `orch volume abandon $2`"},
	{"is missing", lazyregexp.New(`("([^"]+)"(?:: it|, which) is missing on node \S+ put it back), ` + orImport),
		"$1, restore a backup with `orch volume import`, or give it up with `orch volume abandon $2`"},
	{"is in progress", lazyregexp.New(`release \d+ of stack \S+ is in progress; try again when it has ended$`),
		"$0 (`orch rollout abort` ends a rollout that is stuck)"},
	{"in the trash", lazyregexp.New(`^volume "([^"]+)" is in the trash$`),
		"$0; `orch volume undelete $1` brings it back"},
	{"last pass", lazyregexp.New(`, plus the time that they take to start(\), longer than the limit of \S+;)`),
		"$1 it keeps copying in case the load drops;"},
	{"to restore", lazyregexp.New(`ended, to restore the snapshot`), "ended, as the data goes back"},
	{"", lazyregexp.New(`(` + beforeDuration + `\d+h)\b`), "${1}0m"},
	{"", lazyregexp.New(`(` + beforeDuration + `(\d+h)?\d+m)\b`), "${1}0s"},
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
