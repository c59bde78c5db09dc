package together

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	clustercommands "orch/cmd/orch/cluster"
	"orch/cmd/orch/manage"
	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/shellwords"
	"orch/playbooks/eval"
)

// patience is how long an operator waits for a command before pressing Ctrl-C.
const patience = 2 * time.Minute

// run carries out a line of a script, and returns its output and the error of a command. A command is the admin's
// unless the line starts with "team:". With "&" at its end, the cluster gets no time to act on it.
func (c *cluster) run(line string) (output string, err error) {
	c.tell("$ %s", line)
	c.line = line
	defer c.checkViews()
	defer c.checkVerdicts()
	if rest, ok := strings.CutPrefix(line, "follow "); ok {
		c.follow(rest)
		return "", nil
	}
	line, isHasty := strings.CutSuffix(line, " &")
	operator := admin
	if rest, ok := strings.CutPrefix(line, team+": "); ok {
		operator, line = team, rest
	}
	words, _, err := shellwords.Split(line)
	if c.check(err); err != nil || c.happen(words[0], words[len(words)-1]) {
		return "", nil
	}
	output, err = c.await(operator, words, isHasty)
	if !isHasty {
		c.advance(30 * time.Second)
	}
	return output, err
}

// await runs a command until it ends, or the operator interrupts it.
func (c *cluster) await(operator string, words []string, isHasty bool) (output string, err error) {
	ctx, interrupt := context.WithCancel(clients.WithClient(context.Background(), c.client(operator)))
	var out strings.Builder
	done := make(chan error, 1)
	go func() { done <- c.command(ctx, words, &out) }()
	synctest.Wait()
	for d := time.Second; !isHasty && len(done) == 0 && d < patience; d *= 2 {
		c.advance(d)
	}
	isInterrupted := len(done) == 0
	interrupt()
	for synctest.Wait(); len(done) == 0; {
		c.advance(time.Second)
	}
	if err = <-done; isInterrupted {
		err = nil
	} else if err != nil {
		fmt.Fprintln(&out, "error:", clients.Explain(err))
	}
	c.tell("  > %s", out.String())
	return out.String(), err
}

// happen carries out an event that is not a command, and reports whether there is one of that name.
func (c *cluster) happen(event, arg string) bool {
	isKnown, isDown := c.NodeState(arg)
	d, _ := time.ParseDuration(arg) // only some events have one
	switch event {
	case "wait":
		c.Write()
		c.wait(d)
	case "no-leader":
		c.loseLeader(d)
	case "request":
		if v := c.State.View(); state.IsAsleep(v.Service(arg)) && !v.Idle(v.Service(arg)) {
			_, err := c.Propose(scale.Wake(arg, phrase.ScaleRequest(hosts[0])))
			c.check(err)
		}
	case "load":
		c.autoscale(time.Minute, scale.Reading{Requests: 30}, 3)
	case "up": // ends all faults of a host
		if !isKnown || isDown {
			c.check(c.join(arg))
		}
		c.check(c.DockerReturns(arg))
		c.SetFree(arg, 1<<40)
		c.areReportsDue = true
	case "fill":
		c.SetFree(arg, 0)
	case "stop-docker":
		if isKnown && !isDown {
			c.check(c.DockerStops(arg))
			c.areReportsDue = true
		}
	case "down":
		if isKnown && !isDown {
			c.check(c.NodeDown(arg))
		}
	case "reboot":
		if isKnown {
			c.Reboot(arg)
			c.areReportsDue = true
		}
	case "wipe":
		c.oracle.Destroy(arg, "")
		c.areReportsDue = true
	case "target":
		c.TargetFault("off", strings.TrimPrefix(arg, "works"))
	case "add-target":
		c.check(c.AddTarget("off", 0))
	case "slow-docker", "slow-checks", "hanging-disk":
		c.releaseWhileSick(event, arg)
	case "lose":
		c.loseAndRecover(arg)
	case "regret":
		c.regret(arg)
	case "checkup":
		c.checkServices()
	default:
		return false
	}
	return true
}

// loseAndRecover takes down the node of a volume, recovers what it had, and brings the node back.
func (c *cluster) loseAndRecover(volume string) {
	rows := slices.DeleteFunc(c.State.View().Copies(volume), (*api.Volume).InTrash)
	if len(rows) == 0 {
		return
	}
	for _, line := range []string{"down NODE", "wait 2m", "orch volume recover --from NODE", "up NODE"} {
		_, _ = c.run(strings.ReplaceAll(line, "NODE", rows[0].NodeName)) // the cluster may refuse it
	}
}

// loseLeader lets a time pass until another engine leads.
func (c *cluster) loseLeader(d time.Duration) {
	c.check(c.KillLeader())
	c.api, c.Now = c.handler(), c.Now.Add(d)
	for _, row := range c.State.View().Volumes() {
		if row.Busy() && !c.isAtRest {
			c.movedAt[row.Stack()] = c.Now // its simulated agent has had no turn, so the transfer only begins now
		}
	}
	c.advance(0)
}

// command runs one of orch's commands. For those that need a child process, a tunnel or a file, it calls the API.
func (c *cluster) command(ctx context.Context, words []string, out *strings.Builder) error {
	client, err := clients.Connect(ctx)
	if err != nil {
		return err
	}
	switch args := words[1:]; words[0] {
	case "orch":
		if slices.Contains(args, "--data") {
			for _, arg := range args {
				c.rewinds[arg] = true
			}
		}
		return execute(ctx, args, out)
	case "deploy":
		if err = deploy(ctx, client, args[0], args[1:]); err == nil {
			c.playbooks[args[0]] = args[1:]
		}
	case "import":
		_, err = client.ImportVolume(ctx, connect.NewRequest(&api.VolumeRequest{Volume: args[0]}))
	case "exec":
		_, err = client.OpenTunnel(ctx, connect.NewRequest(&api.OpenTunnelRequest{Engine: hosts[0], Target: args[0]}))
	case "console": // nobody closes it
		r := &api.OpenTunnelRequest{Engine: hosts[0], Target: args[0], Console: &api.TunnelConsole{}}
		_, err = client.OpenTunnel(ctx, connect.NewRequest(r))
	case "rotate-everywhere": // `orch secret rotate` only does this for a secret of several stacks
		r := &api.StartSecretRotationRequest{Name: args[0], Value: []byte(markedSecret())}
		_, err = client.StartSecretRotation(ctx, connect.NewRequest(r))
	case "push":
		return push(ctx, client, args[0])
	case "add-team":
		return addTeam(ctx, client)
	default:
		c.failf("unknown command %q", words[0])
	}
	return err
}

// execute runs a command line, and confirms whatever it asks.
func execute(ctx context.Context, args []string, out *strings.Builder) error {
	root := &cobra.Command{Use: "orch", SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(slices.Concat(manage.Commands(), clustercommands.Commands())...)
	if cmd, _, err := root.Find(args); err == nil && cmd.Flag("yes") != nil {
		args = append(slices.Clip(args), "--yes")
	}
	root.SetArgs(args)
	root.SetIn(strings.NewReader(markedSecret())) // for secrets
	root.SetOut(out)
	root.SetErr(out)
	return root.ExecuteContext(ctx)
}

var playbook = sync.OnceValues(func() (*eval.Result, error) {
	params := map[string]any{"name": "shop", "features": ""}
	return eval.Eval(context.Background(), eval.Options{Path: "testdata/app.star", Params: params})
})

func deploy(ctx context.Context, client clients.Cluster, stack string, features []string) error {
	p, err := playbook()
	if err == nil {
		params := fmt.Sprintf(`{"features":%q,"name":%q}`, strings.Join(features, " "), stack)
		_, err = client.Apply(ctx, connect.NewRequest(&api.ApplyRequest{
			Bundle: p.Bundle, ParamsJson: params, Force: slices.Contains(features, "--force"),
			NoStart: slices.Contains(features, "--no-start"), Accept: []string{api.RiskEmptyData, api.RiskSecondStack},
		}))
	}
	return err
}

func push(ctx context.Context, client clients.Cluster, stack string) error {
	r := &api.CommitImageRequest{Stack: stack, Config: []byte(`{"os":"linux","architecture":"amd64"}`)}
	stream, err := client.CommitImage(ctx, connect.NewRequest(r))
	if err != nil {
		return err
	}
	for stream.Receive() {
	}
	return errors.Join(stream.Err(), stream.Close())
}

func addTeam(ctx context.Context, client clients.Cluster) error {
	key, err := ca.NewKey()
	if err != nil {
		return err
	}
	r := &api.AddOperatorRequest{Name: team, Role: api.RoleDeploy, Stacks: []string{teamPrefix + "*"}}
	if r.Csr, err = ca.Request(key); err == nil {
		_, err = client.AddOperator(ctx, connect.NewRequest(r))
	}
	return err
}
