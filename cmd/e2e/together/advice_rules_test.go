package together

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/doctor"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/internal/shellwords"
)

var (
	// refusable matches the commands that the state can refuse. Without an argument, a text only mentions one.
	refusable = regexp.MustCompile(`^orch (volume (move|restore|recover|adopt|abandon|undelete|rm)|node rm|` +
		`backup run|rollout (promote|resume|retry|abort)|(stack )?rollback) \S|^orch node drain .*--volumes`)
	// blank matches what the operator has to fill in, such as NODE.
	blank = regexp.MustCompile(` [A-Z]{2,}\b`)
	// storedWait matches the advice in a task's wait, which is never tried, as with doctor.
	storedWait = regexp.MustCompile(`if it is off for good|moves both, and --stop`)
	// forLater matches a clause whose command needs something else to happen first. "If" doesn't count, because the
	// cluster can't tell whether a host is gone for good.
	forLater   = regexp.MustCompile(`(?i)\b(once|then|after that|so that)\b`)
	clauseEnd  = regexp.MustCompile(`[;\n]|\. `)
	diskIsFull = regexp.MustCompile(`has 0 B free|no space left on device`)
	metRelease = regexp.MustCompile(`the stack was changed meanwhile, by release`)
	duration   = regexp.MustCompile(`\b(\d+[dhms])+\b`)
)

// follow carries out the line "follow SOURCE => COMMAND". The source is doctor, or another command. If it advises the
// command, that has to work.
func (c *cluster) follow(line string) {
	source, command, _ := strings.Cut(line, " => ")
	if source == "doctor" {
		c.followDoctor(command)
	} else {
		c.followOutput(source, command)
	}
	c.advance(30 * time.Second)
}

func (c *cluster) followOutput(source, command string) {
	output, result := c.attempt(source)
	if result == wasRefused && slices.Contains(refusableIn(output), command) && haveSameWords(source, command) {
		c.failf("a refusal advises what it has refused: %s", command)
		return
	}
	endsWithItsAdvice := strings.HasPrefix(source, "orch node ") && !strings.Contains(source, "--wait")
	printsProgress := result == hasSucceeded && !endsWithItsAdvice
	if printsProgress || result == wasInterrupted {
		// The advice that a command prints on its way may be outdated by its end. Only the last line still holds.
		output = output[strings.LastIndex(strings.TrimSpace(output), "\n")+1:]
	}
	if _, failure, found := strings.Cut(output, "\nerror: "); found && result == hasFailed {
		output = failure // the same holds for its progress before an error
	}
	advisesNow := func(clause string) bool {
		isStoredWait := storedWait.MatchString(clause)
		return slices.Contains(refusableIn(clause), command) && !forLater.MatchString(clause) && !isStoredWait
	}
	if !slices.ContainsFunc(clauseEnd.Split(output, -1), advisesNow) {
		return
	}
	if refusal, result := c.attemptAdvice(command); result == wasRefused {
		c.failf("a command's advice is refused: %s: %s", command, refusal)
	}
}

func (c *cluster) followDoctor(command string) {
	var chain []*api.AdviceStep
	var advising problem.Finding
	for _, f := range c.allFindings() {
		if !slices.Contains(commandsOf(f), command) {
			continue
		}
		c.tell("doctor: %s: %s; %s", f.Title(), f.Problem, f.Advice)
		i := slices.IndexFunc(f.Steps, func(s *api.AdviceStep) bool { return s.Command == command })
		if i < 0 {
			c.failf("doctor names a command that isn't among its steps: %s in %s", command, f.Code)
			return
		}
		if chain == nil {
			chain, advising = stepsUpTo(f.Steps, i), f
		}
	}
	if chain != nil {
		c.takeSteps(advising, chain)
	}
}

// stepsUpTo returns the step with an index, preceded by those that must come before it.
func stepsUpTo(steps []*api.AdviceStep, last int) []*api.AdviceStep {
	first := last
	for first > 0 && steps[first].AfterPrevious {
		first--
	}
	return steps[first : last+1]
}

// takeSteps runs a finding's steps, each of which builds on the one before.
func (c *cluster) takeSteps(f problem.Finding, steps []*api.AdviceStep) {
	for i, s := range steps {
		if s.Command == "" || blank.MatchString(s.Command) || unsimulated.MatchString(s.Command) {
			return // it takes a person
		}
		wasRotating := len(c.State.View().OpenSecretRotations()) > 0
		output, result := c.attemptAdvice(s.Command)
		if result == hasFailed && wasRotating && metRelease.MatchString(output) {
			// A rotation reaches one stack after the other, and its release ends the operations there. If doctor still
			// has the step afterward, it has to work then.
			c.wait(restTime)
			c.followDoctor(s.Command)
			return
		}
		if result == wasRefused {
			c.failf("doctor's step is refused: %s in %s: %s", s.Command, f.Code, output)
			return
		}
		if result == hasFailed && diskIsFull.MatchString(output) {
			return // only the node knows how much room it has
		}
		if result != hasSucceeded && i < len(steps)-1 {
			return // for example, the backup target fails, so the next step isn't due
		}
	}
	hasCondition := slices.ContainsFunc(steps, func(s *api.AdviceStep) bool { return s.Condition != "" })
	command := steps[len(steps)-1].Command
	if !hasCondition && !onlyReads.MatchString(command) && !c.awaitChange(f) {
		c.failf("doctor's step doesn't change its finding: %s in %s", command, f.Code)
	}
}

// awaitChange reports whether a finding ends, or changes in more than its age, before the cluster has settled.
func (c *cluster) awaitChange(f problem.Finding) bool {
	ageless := func(f problem.Finding) string { return duration.ReplaceAllString(f.Problem+f.Advice, "") }
	isSame := func(other problem.Finding) bool {
		return other.Code == f.Code && other.Subject == f.Subject && ageless(other) == ageless(f)
	}
	for _, d := range []time.Duration{0, time.Minute, restTime} {
		c.wait(d)
		if !slices.ContainsFunc(c.allFindings(), isSame) {
			return true
		}
	}
	return false
}

// attemptResult is how a command has ended.
type attemptResult int

const (
	hasSucceeded   attemptResult = iota
	wasRefused                   // at least in part
	hasFailed                    // after the cluster had accepted it
	wasInterrupted               // it took longer than the operator's patience
)

// attemptAdvice is attempt for a command that was advised. A drain moves one volume after the other, and no trial can
// know what room a release will have taken by the time of a later one.
func (c *cluster) attemptAdvice(command string) (string, attemptResult) {
	hadOpenRelease := len(c.State.View().OpenReleases()) > 0
	output, result := c.attempt(command)
	if result == wasRefused && hadOpenRelease && laterMoveLacksRoom.MatchString(output) {
		return output, hasFailed
	}
	return output, result
}

var laterMoveLacksRoom = regexp.MustCompile(`(?s)\nMoved .*cannot move volume [^\n]* lacks memory`)

// attempt runs a command as the admin, and lets no time pass after its end.
func (c *cluster) attempt(command string) (string, attemptResult) {
	c.tell("$ %s", command)
	c.line = command
	words, _, err := shellwords.Split(command)
	c.check(err)
	c.proposals.Store(0)
	c.rejections.Store(0)
	start := c.Now
	output, err := c.await(admin, words, false)
	_, isEngineDown := c.NodeState(hosts[0])
	// The CLI refuses some requests by itself.
	hasDoneNothing := c.proposals.Load() == 0 && c.Now.Equal(start)
	switch {
	case err == nil && c.Now.Sub(start) >= patience:
		return output, wasInterrupted
	case err == nil:
		return output, hasSucceeded
	case isEngineDown && strings.Contains(output, "it is the only engine"):
		// A real cluster gives no advice while its only engine is down. The simulated one keeps answering.
		return output, hasFailed
	case c.rejections.Load() > 0 || hasDoneNothing:
		return output, wasRefused
	}
	return output, hasFailed
}

// allFindings returns what doctor reports, including the consequences.
func (c *cluster) allFindings() (all []problem.Finding) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	report, err := doctor.Examine(ctx, c.client(admin), doctor.Options{SkipNetworks: true})
	if err != nil {
		c.check(err)
		return nil
	}
	for _, f := range report.Findings {
		all = append(all, f)
		all = append(all, f.Consequences...)
	}
	return all
}

// commandsOf returns the commands of a finding's steps, and the refusable ones in its advice. Its problem may quote
// a stored reason, which is never tried; see engine/advice/DESIGN.md.
func commandsOf(f problem.Finding) []string {
	commands := refusableIn(f.Advice)
	for _, s := range f.Steps {
		if s.Command != "" {
			commands = append(commands, s.Command)
		}
	}
	slices.Sort(commands)
	return slices.Compact(commands)
}

// refusableIn returns the complete commands in a text that the state can refuse.
func refusableIn(text string) (commands []string) {
	for _, m := range quoted.FindAllStringSubmatch(text, -1) {
		command := strings.TrimSpace(m[1] + m[2])
		if refusable.MatchString(command) && !blank.MatchString(command) {
			commands = append(commands, command)
		}
	}
	return commands
}

// haveSameWords reports whether two commands only differ in the order of their words, or in whether they wait.
func haveSameWords(a, b string) bool {
	words := func(command string) []string {
		all := slices.Sorted(strings.FieldsSeq(command))
		return slices.DeleteFunc(all, func(w string) bool { return w == "--detach" || w == "--wait" })
	}
	return slices.Equal(words(a), words(b))
}
