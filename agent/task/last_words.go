package task

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/internal/lazyregexp"
)

// lastMoment is how long before a program's last line a line may be and still count as the reason of its failure. Older
// lines on stderr are taken for warnings.
const lastMoment = time.Second

// maxAfterCause is how many lines of advice or cleanup may follow the line that names the cause.
const maxAfterCause = 4

var (
	// trace matches lines that don't contain the reason, such as stack traces of Go, Java, Node.js and Python.
	trace = lazyregexp.New(`^(\s.*|goroutine \d+ .*:|created by .*|\[signal .*\]|[\w./*()\[\]-]+\(.*\)|}|` +
		`exit status \d+|Node\.js v[\d.]+)?$`)
	// advice matches lines that only say where to find help, or add details to the line before.
	advice = lazyregexp.New(`^([\w./-]+: )?(?i:(try|see|run|use|type) .*(--help| -h\b| help\b)|` +
		`for (more|further) (info|details|help)|(hint|detail|note): )|\b(HINT|DETAIL):  `)
	// usage matches the first line of a help text.
	usage = lazyregexp.New(`(?i)^usage( of .*)?:`)
	// labeled matches an error that says that it is one. Only such a line counts after a help text has begun.
	labeled = lazyregexp.New(`(?i)^(\S+: )?(error|fatal|panic)\b`)
	// failure matches the words with which programs report errors.
	failure = lazyregexp.New(`(?i)(error|exception)\b|\b(fatal|panic|emerg|fail(ed|ure)?|cannot|can't|could not|` +
		`couldn't|unable|invalid|illegal|unknown|unrecognized|missing|bad|wrong|denied|refused|no such|timed out|` +
		`not (found|permitted|allowed|defined|set)|already in use)\b`)
	// harmless matches the log levels below that of errors.
	harmless = lazyregexp.New(`(?i)\b(warn(ing)?|notice|info|debug)\b`)
	// farewell matches lines that announce the program's end, mostly after the line that says why.
	farewell = lazyregexp.New(`(?i)\b(aborting|exiting|terminating|shut(ting)? down)[.!]*$`)
)

// LastWords returns the line that explains why a program failed, given the last lines of its output. It prefers stderr
// to stdout, and a line that names an error to the advice, help text or stack trace that follows it. more reports
// whether there are other lines.
func LastWords(lines []Line) (reason string, more bool) {
	var written []Line
	for _, l := range lines {
		if text := strings.TrimSpace(string(l.Text)); text != "" {
			written = append(written, l)
		}
	}
	if len(written) == 0 {
		return "", false
	}
	newest := slices.MaxFunc(written, func(a, b Line) int { return a.Time.Compare(b.Time) }).Time
	recent := map[string][]string{} // by stream
	for _, l := range written {
		if newest.Sub(l.Time) <= lastMoment {
			recent[l.Stream] = append(recent[l.Stream], strings.TrimRight(string(l.Text), " \t\r"))
		}
	}
	stderr, stdout := recent["stderr"], recent["stdout"]
	reason = cmp.Or(cause(statements(stderr)), cause(statements(stdout)), lastResort(stderr), lastResort(stdout))
	return strings.TrimSpace(reason), len(written) > 1
}

// statements returns the lines that are no part of a stack trace, of advice or of a help text.
func statements(lines []string) (all []string) {
	inHelp := false
	for _, l := range lines {
		if usage.MatchString(l) {
			inHelp = true
		} else if inHelp && labeled.MatchString(l) {
			inHelp = false // Python's argparse, for example, prints its error after the help text
		}
		if !inHelp && !trace.MatchString(l) && !advice.MatchString(l) {
			all = append(all, l)
		}
	}
	return all
}

// cause returns the last line that names an error, if it is among the last ones; or else the last line, or "".
func cause(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	last := len(lines) - 1
	for i := last; i >= max(0, last-maxAfterCause); i-- {
		// A warning counts only if it is the last line, or the program gives up right after it.
		decisive := i == last || farewell.MatchString(lines[i+1]) || !harmless.MatchString(lines[i])
		if decisive && failure.MatchString(lines[i]) && !farewell.MatchString(lines[i]) {
			return lines[i]
		}
	}
	return lines[last]
}

// lastResort returns a line of output that has no statement: the first of its help text, or else the last one, or "".
func lastResort(lines []string) string {
	if i := slices.IndexFunc(lines, usage.MatchString); i >= 0 {
		return lines[i]
	}
	if len(lines) == 0 {
		return ""
	}
	return lines[len(lines)-1]
}
