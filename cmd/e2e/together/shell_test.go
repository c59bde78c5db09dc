package together

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"github.com/creack/pty"
	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"orch/cmd/e2e/inprocess"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	clustercommands "orch/cmd/orch/cluster"
	deploycommands "orch/cmd/orch/deploy"
	"orch/cmd/orch/inside"
	"orch/cmd/orch/language"
	"orch/cmd/orch/manage"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/simulate"
)

// awaitTimeout is how much simulated time a script waits for something. It exceeds the default of --timeout.
const awaitTimeout = 15 * time.Minute

// shell implements the commands of a script in testdata/script.
type shell struct {
	*cluster
	isUp       bool                // `orch plan` only finds the cluster between a deployment and `orch down`
	stdin      io.Reader           // of the next command
	background map[string]*process // by name
	fates      []fateRule          // the newest first
}

// process is a command line of orch that runs in a goroutine.
type process struct {
	stdout, stderr strings.Builder
	interrupt      func()
	exitCode       chan int
	mustFail       bool
}

type fateRule struct {
	pattern *regexp.Regexp
	fate    simulate.Fate
}

func newShell() *shell {
	s := &shell{cluster: newEmptyCluster(), stdin: strings.NewReader(""), background: map[string]*process{}}
	s.Fate, s.Prober = s.fateOf, simulate.PassingProber{}
	s.check(s.addAuthority())
	s.check(s.join(hosts[0]))
	s.advance(0)
	return s
}

// close ends the commands that are left after a failure.
func (s *shell) close() {
	for _, p := range s.background {
		p.interrupt()
		<-p.exitCode
	}
	clients.AddContextFlag(&cobra.Command{}) // resets --context, whose value is global
}

// orch ARG... runs a command that must succeed; with !, one that must fail. If the last argument is &NAME&, the command
// runs in the background until `wait NAME`.
func (s *shell) orch(ts *testscript.TestScript, neg bool, args []string) {
	name, isBackground := strings.CutPrefix(args[len(args)-1], "&")
	if isBackground {
		args = args[:len(args)-1]
	}
	p := s.start(ts, args)
	p.mustFail = neg
	if isBackground {
		s.background[strings.TrimSuffix(name, "&")] = p
		return
	}
	s.checkOutcome(ts, p)
}

// wait NAME waits for a command in the background.
func (s *shell) wait(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 || s.background[args[0]] == nil {
		ts.Fatalf("usage: wait NAME")
	}
	p := s.background[args[0]]
	delete(s.background, args[0])
	s.checkOutcome(ts, p)
}

// exits CODE orch ARG... runs a command that must end with this exit code.
func (s *shell) exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 || args[1] != "orch" {
		ts.Fatalf("usage: exits CODE orch ARG...")
	}
	p := s.start(ts, args[2:])
	code := s.finish(ts, p)
	p.print(ts)
	if fmt.Sprint(code) != args[0] {
		ts.Fatalf("exit code %d, want %s", code, args[0])
	}
}

// eventually TEXT orch ARG... lets time pass until a command's output contains the text; with !, until it doesn't.
func (s *shell) eventually(ts *testscript.TestScript, neg bool, args []string) {
	if len(args) < 2 || args[1] != "orch" {
		ts.Fatalf("usage: [!] eventually TEXT orch ARG...")
	}
	var output string
	if !s.advanceUntil(func() bool {
		p := s.start(ts, args[2:])
		s.finish(ts, p) // only what it prints counts
		output = p.stdout.String() + p.stderr.String()
		return strings.Contains(output, args[0]) != neg
	}) {
		ts.Fatalf("never came to pass; the last output was:\n%s", output)
	}
}

// stdin FILE is the standard input of the next command.
func (s *shell) setStdin(ts *testscript.TestScript, _ bool, args []string) {
	s.stdin = strings.NewReader(ts.ReadFile(args[0]))
}

// ttyin -stdin FILE is like stdin, but the file is typed on a terminal.
func (s *shell) setTerminal(ts *testscript.TestScript, _ bool, args []string) {
	keyboard, terminal, err := pty.Open()
	ts.Check(err)
	ts.Defer(func() { keyboard.Close(); terminal.Close() })
	_, err = keyboard.WriteString(ts.ReadFile(args[len(args)-1]))
	ts.Check(err)
	s.stdin = terminal
}

// fate FATE PATTERN sets what happens from now on to the tasks whose description matches a regular expression. The
// description has a task's id and its command, as in "shop/web.1#2 sh -c exit 1". The newest matching rule counts.
func (s *shell) setFate(ts *testscript.TestScript, neg bool, args []string) {
	fates := map[string]simulate.Fate{
		"works":       {},
		"never-ready": {NeverReady: true},
		"crashes":     {Crash: new(time.Duration(0)), CrashesBeforeReady: true}, // with exit code 1
	}
	if neg || len(args) != 2 {
		ts.Fatalf("usage: fate FATE PATTERN")
	}
	fate, isKnown := fates[args[0]]
	if !isKnown {
		ts.Fatalf("unknown fate %q", args[0])
	}
	s.fates = slices.Insert(s.fates, 0, fateRule{regexp.MustCompile(args[1]), fate})
}

func (s *shell) fateOf(t *api.Task) simulate.Fate {
	command := s.State.View().Version(t.ServiceId, t.Version).GetTask().GetCommand()
	for _, rule := range s.fates {
		if rule.pattern.MatchString(t.Id + " " + strings.Join(command, " ")) {
			return rule.fate
		}
	}
	return simulate.Fate{}
}

// start runs a command line until it ends or waits for the cluster.
func (s *shell) start(ts *testscript.TestScript, args []string) *process {
	ts.Check(os.Chdir(ts.MkAbs(".")))
	ctx, interrupt := context.WithCancel(context.Background())
	p := &process{interrupt: interrupt, exitCode: make(chan int, 1)}
	ctx = context.WithValue(ctx, stderrKey{}, &p.stderr)
	switch args[0] {
	case "run", "deploy":
		s.isUp = true
	case "down":
		s.isUp = false
	}
	if s.isUp || args[0] != "plan" {
		k := contextConnection{s.cluster, sync.OnceValues(operatorOfContext)}
		ctx = clients.WithClient(ctx, apiconnect.NewClusterServiceClient(k, "http://cluster.test"))
	}
	root := inprocess.Root(&p.stdout, &p.stderr, slices.Concat(deploycommands.Commands(), manage.Commands(),
		inside.Commands(), language.Commands(deploycommands.PrintPlan), clustercommands.Commands()))
	clients.AddContextFlag(root)
	root.SetIn(s.stdin)
	s.stdin = strings.NewReader("")
	go func() {
		defer interrupt() // ends the streams that it leaves open
		p.exitCode <- cli.Execute(ctx, root, args, clients.Explain)
	}()
	synctest.Wait()
	return p
}

// finish lets time pass until a command has ended, and returns its exit code.
func (s *shell) finish(ts *testscript.TestScript, p *process) int {
	if !s.advanceUntil(func() bool { return len(p.exitCode) > 0 }) {
		p.interrupt()
		<-p.exitCode
		p.print(ts)
		ts.Fatalf("the command is still running after %s", awaitTimeout)
	}
	ts.Check(s.fault)
	return <-p.exitCode
}

func (s *shell) checkOutcome(ts *testscript.TestScript, p *process) {
	code := s.finish(ts, p)
	p.print(ts)
	if hasFailed := code != 0; hasFailed != p.mustFail {
		ts.Fatalf("unexpected exit code %d", code)
	}
}

// advanceUntil lets the cluster work in growing steps, at least once, and reports whether isDone has returned true.
func (s *shell) advanceUntil(isDone func() bool) bool {
	for waited := time.Duration(0); waited < awaitTimeout; {
		step := max(100*time.Millisecond, waited/4)
		s.advance(step)
		if isDone() {
			return true
		}
		waited += step
	}
	return false
}

// print hands the output to the script's stdout and stderr commands.
func (p *process) print(ts *testscript.TestScript) {
	fmt.Fprint(ts.Stdout(), p.stdout.String())
	fmt.Fprint(ts.Stderr(), p.stderr.String(), ts.ReadFile(os.Stderr.Name()))
	ts.Check(os.Truncate(os.Stderr.Name(), 0))
}

// stderrKey is the key of a process's standard error in its context.
type stderrKey struct{}

// evaluateInProcess stands in for the child process in which a command evaluates a playbook.
func evaluateInProcess(ctx context.Context, _ string, args []string, stdout io.Writer) (int, error) {
	root := inprocess.Root(stdout, ctx.Value(stderrKey{}).(io.Writer), language.Commands(deploycommands.PrintPlan))
	return cli.Execute(ctx, root, args, clients.Explain), nil
}

// contextConnection is a connection whose operator is only known once the command has parsed --context.
type contextConnection struct {
	c        *cluster
	operator func() (string, error)
}

// Do implements connect.HTTPClient.
func (k contextConnection) Do(r *http.Request) (*http.Response, error) {
	operator, err := k.operator()
	if err != nil {
		return nil, err
	}
	return connection{k.c, operator}.Do(r)
}

// operatorOfContext returns whose certificate the context in use has. Without a context, it is the admin.
func operatorOfContext() (string, error) {
	name, err := clients.CurrentContext()
	if err != nil || name == "" {
		return admin, err
	}
	saved, err := clients.ReadContext(name)
	if err != nil {
		return "", err
	}
	credentials, err := saved.ParseCredentials()
	if err != nil {
		return "", err
	}
	certificate, err := x509.ParseCertificate(credentials.Certificate)
	if err != nil {
		return "", err
	}
	return certificate.Subject.CommonName, nil
}
