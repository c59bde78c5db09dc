package together

import (
	"context"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	"orch/cmd/internal/doctor"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/state"
	"orch/engine/verdict"
)

const (
	// restTime is how long the cluster gets to settle after the last command. Unused services are asleep by then.
	restTime = 20 * time.Minute
	// maxAdvice is how many changes an operator makes for one service.
	maxAdvice = 20
)

// checkServices sends a request to each service. If there is no response, doctor must have named the service before,
// and an admin who follows its advice must get one.
func (c *cluster) checkServices() {
	c.wait(restTime)
	c.advance(time.Minute) // tasks that wait for room take that of the sleepers
	for _, svc := range c.State.View().Services() {
		if c.fault != nil || c.isServing(svc.Id) {
			continue
		}
		now := c.State.View()
		health := verdict.NewJudge(now, c.Now).Service(now.Service(svc.Id)).Health
		switch diagnosis := c.diagnosis(svc.Id); {
		case c.responds(svc.Id):
		case health.State == api.HealthAsleep:
			c.failf("a service that can't wake counts as asleep: %s", svc.Id)
		case diagnosis == "":
			c.failf("doctor was silent: %s doesn't respond", svc.Id)
		default:
			c.followAdvice(svc.Id)
		}
	}
}

// isServing reports whether a service has a task that serves, or isn't meant to.
func (c *cluster) isServing(id string) bool {
	v := c.State.View()
	svc := v.Service(id)
	return svc == nil || v.Idle(svc) || svc.Spec.Mode == api.ModeJob || c.Serving(id) > 0 ||
		state.Replicas(svc) == 0 && !state.IsAsleep(svc)
}

func (c *cluster) responds(id string) bool {
	c.advance(time.Minute) // the leader reacts to the last line first
	if !c.isServing(id) {
		_, _ = c.run("request " + id) // events return no errors
		c.advance(time.Minute)
	}
	if !c.isServing(id) {
		c.wait(restTime / 2)
	}
	return c.isServing(id)
}

// diagnosis returns what doctor says about the nodes and the relatedStacks of a service, or "" if it names neither the
// service nor one that it depends on.
func (c *cluster) diagnosis(id string) string {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	report, err := doctor.Examine(ctx, c.client(admin), doctor.Options{SkipNetworks: true})
	if c.check(err); err != nil {
		return ""
	}
	svc, text, isNamed := c.State.View().Service(id), "", false
	related := relatedStacks(svc)
	for _, cause := range slices.Concat(report.Findings, report.Acknowledged) {
		for _, f := range append([]problem.Finding{cause}, cause.Consequences...) {
			isNamed = isNamed || f.Subject.ID == id || slices.Contains(state.Needs(svc), f.Subject.ID)
			isRelated := f.Subject.Stack == "" || slices.Contains(related, f.Subject.Stack)
			if isRelated && f.Subject.Kind != problem.KindBackup {
				text += f.Title() + ": " + f.Problem + "; " + f.Advice + "\n"
			}
		}
	}
	if c.tell("doctor: %s", text); !isNamed {
		return ""
	}
	return text
}

// relatedStacks returns the stacks of a service and of its dependencies.
func relatedStacks(svc *api.Service) (all []string) {
	for _, id := range append(state.Needs(svc), svc.Id) {
		stack, _, _ := strings.Cut(id, "/")
		all = append(all, stack)
	}
	return all
}

// followAdvice does what doctor advises until a service responds. It also takes the advice of the commands that doctor
// names. Where there is a choice, it is random, but always the same for a script.
func (c *cluster) followAdvice(id string) {
	r, tried, result := rand.New(rand.NewPCG(uint64(c.Now.Unix()), 0)), map[string]int{}, ""
	for range maxAdvice {
		text := c.read(id, undoes.ReplaceAllString(result, "")+c.diagnosis(id), map[string]bool{})
		lines := slices.DeleteFunc(c.advice(id, text), onlyReads.MatchString)
		if len(lines) == 0 {
			break
		}
		r.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
		line := slices.MinFunc(lines, func(a, b string) int { return tried[a] - tried[b] })
		tried[line]++
		if result, _ = c.run(line); c.fault != nil || c.responds(id) {
			return
		}
	}
	c.failf("doctor's advice doesn't help: %s still doesn't respond", id)
}

// read returns a text, followed by the output of the commands that it leads to and that only read.
func (c *cluster) read(id, text string, seen map[string]bool) string {
	for _, line := range c.advice(id, text) {
		if onlyReads.MatchString(line) && !seen[line] {
			seen[line] = true
			output, _ := c.run(line + " &") // some exit with 1 while a service is down
			text += c.read(id, output, seen)
		}
	}
	return text
}

var (
	quoted    = regexp.MustCompile("`(orch [^`]+)`|for an operator: (orch [a-z/ -]+)")
	onlyReads = regexp.MustCompile(`^orch (explain|status|ps|doctor|\w+ (ls|watch|inspect|scaling|releases))\b`)
	// undoes matches where a command says how to reverse it, which is not advice.
	undoes = regexp.MustCompile("until `orch service scale \\S+ --auto`")
	// unsimulated matches the commands that need a real host or a file.
	unsimulated = regexp.MustCompile(`^orch (bootstrap|upgrade|join|run|deploy|plan|logs|events|cluster|route check|` +
		`backup target add|volume (im|ex)port)\b`)
	// needsRelease matches the problems that are in a playbook.
	needsRelease = regexp.MustCompile(
		crash + "|deploy the version that should run|or remove the dependency|(in its|the changed) playbook")
	blamesPlacement = regexp.MustCompile(`node\.labels|what it needs in its playbook|\bnear\b`)
	networkUser     = regexp.MustCompile(`network \S+ is used by ([\w/-]+).*: remove these services`)
	forcedAbandon   = regexp.MustCompile(`cannot abandon volume "(\S+)".*--force starts it empty anyway`)
	downNode        = regexp.MustCompile(`node (n\d)(?:: it has been down|: Docker can't be used| back)`)
)

// advice returns the lines of a script that do what a text advises for a service.
func (c *cluster) advice(id, text string) (lines []string) {
	for _, m := range quoted.FindAllStringSubmatch(text, -1) {
		for _, host := range hosts {
			if line := strings.ReplaceAll(m[1]+m[2], "NODE", host); !unsimulated.MatchString(line) {
				lines = append(lines, line)
			}
		}
	}
	if m := forcedAbandon.FindStringSubmatch(text); m != nil {
		lines = append(lines, "orch volume abandon "+m[1]+" --force")
	}
	if strings.Contains(text, "`orch backup target add off URL`") {
		lines = append(lines, "add-target")
	}
	for _, m := range networkUser.FindAllStringSubmatch(text, -1) {
		lines = append(lines, "orch service rm "+m[1])
	}
	for _, m := range downNode.FindAllStringSubmatch(text, -1) {
		lines = append(lines, "up "+m[1])
	}
	if strings.Contains(text, "no space left on device") || strings.Contains(text, "has 0 B free") {
		for _, host := range hosts {
			lines = append(lines, "up "+host)
		}
	}
	for _, stack := range relatedStacks(c.State.View().Service(id)) {
		if strings.Contains(text, "--force deploys it anyway") {
			lines = append(lines, c.goodVersion(stack, text)+" --force")
		} else if needsRelease.MatchString(text) {
			lines = append(lines, c.goodVersion(stack, text))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// goodVersion returns the line that deploys a stack with a working image, and nothing that others may have by now. It
// only changes the placement if a text blames that.
func (c *cluster) goodVersion(stack, text string) string {
	dropped := []string{"key", "canary", "needs-shop", "large", "renamed"}
	if blamesPlacement.MatchString(text) {
		dropped = append(dropped, "near", "ssd")
	}
	kept := slices.DeleteFunc(slices.Clone(c.playbooks[stack]), func(f string) bool {
		return strings.Contains(f, "=") && !strings.HasPrefix(f, "copies=") && !strings.HasPrefix(f, "volume=") ||
			strings.HasPrefix(f, "--") || slices.Contains(dropped, f)
	})
	return "deploy " + stack + " " + strings.Join(kept, " ")
}
