package manage

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

func serviceSet() *cobra.Command {
	var timeout time.Duration
	var dry bool
	var accept []string
	cmd := &cobra.Command{
		Use: "set STACK/SERVICE PATH=VALUE...", Short: "Change any field of a service",
		Long: `Change fields of a service, as a release of its stack. PATH is the field's path
as ` + "`orch plan`" + ` shows it, and VALUE is JSON, a string or a duration; without a
value, the field is removed. ` + "`orch service inspect`" + ` shows all fields under
"spec".

The next ` + "`orch deploy`" + ` restores what the playbook declares.`,
		Example: `  orch service set shop/web task.image=nginx:1.31 'task.env[LEVEL]=debug'
  orch service set shop/web task.stop_grace=30s 'task.env[LEVEL]='`,
		Args: cobra.ArbitraryArgs,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) < 2 {
			return cli.Exit(2, "orch: write a service and what to change: STACK/SERVICE PATH=VALUE")
		}
		if err := cli.CheckServiceID(args[0]); err != nil {
			return err
		}
		request := &api.UpdateServiceRequest{Service: args[0], Confirm: dry, Accept: accept}
		for _, arg := range args[1:] {
			path, value, ok := cutPath(arg)
			if !ok {
				return cli.Exit(2, fmt.Sprintf("orch: %q: write PATH=VALUE, such as task.image=nginx:1.31", arg))
			}
			request.Fields = append(request.Fields, &api.FieldChange{Path: path, New: value})
		}
		return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			return updateService(cmd, client, request, timeout)
		})(cmd, args)
	}
	timeoutFlag(cmd, &timeout)
	dryRunFlag(cmd, &dry)
	cli.AcceptFlag(cmd, &accept, api.RiskEmptyData, api.RiskLockout, api.RiskNoSnapshot)
	return cmd
}

// cutPath cuts path=value at the first = that isn't in brackets.
func cutPath(arg string) (path, value string, ok bool) {
	depth := 0
	for i, r := range arg {
		switch {
		case r == '[':
			depth++
		case r == ']':
			depth--
		case r == '=' && depth == 0:
			return arg[:i], arg[i+1:], i > 0
		}
	}
	return "", "", false
}

func dryRunFlag(cmd *cobra.Command, dry *bool) {
	cmd.Flags().BoolVar(dry, "dry-run", false, "only print what would change")
}

func updateService(
	cmd *cobra.Command, client clients.Cluster, request *api.UpdateServiceRequest, timeout time.Duration,
) error {
	r, err := clients.Call(cmd.Context(), client.UpdateService, request)
	switch {
	case err != nil:
		return err
	case !r.Unconfirmed:
		return follow(cmd, client, r, timeout)
	case len(r.Changes) == 0:
		return cli.Report(cmd, nil, "Nothing would change.")
	}
	render.PrintChanges(cmd.OutOrStdout(), r.Changes)
	render.PrintDetached(cmd.OutOrStdout(), r.Detached, false)
	return nil
}

// updateFlags are the flags of `orch service update` that may be repeated. Like the others, they are Docker's.
type updateFlags struct {
	envAdd, envRm, labelAdd, labelRm, constraintAdd, constraintRm, publishAdd, publishRm []string
}

func serviceUpdate() *cobra.Command {
	f := &updateFlags{}
	var timeout time.Duration
	var dry bool
	var accept []string
	cmd := &cobra.Command{
		Use: "update STACK/SERVICE", Short: "Change a service with flags, like docker service update",
		Args: cli.ServiceArg,
		Long: `Change a service with the flags of ` + "`docker service update`" + `. The change is a new
release of its stack: it follows the service's update policy and is rolled back
if it fails. ` + "`orch service set`" + ` changes any other field. The next ` + "`orch deploy`" + `
restores what the playbook declares.`,
		Example: `  orch service update shop/web --image nginx:1.31
  orch service update shop/web --env-add LEVEL=debug --limit-memory 512M`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.UpdateServiceRequest{Service: args[0], Confirm: dry, Accept: accept}
		inspect := &api.InspectServiceRequest{Service: args[0]}
		current, err := clients.Call(cmd.Context(), client.InspectService, inspect)
		if err != nil {
			return err
		}
		if request.Fields, err = f.changes(cmd, current.Service.Spec); err != nil {
			return cli.Exit(2, "orch: "+err.Error())
		}
		if len(request.Fields) == 0 {
			return cli.Exit(2, "orch: there is nothing to change: `orch help service update` lists the flags")
		}
		return updateService(cmd, client, request, timeout)
	})
	flags := cmd.Flags()
	flags.String("image", "", "`image` to run")
	flags.String("args", "", "`command` and arguments, split at every space")
	flags.StringArrayVar(&f.envAdd, "env-add", nil, "set a `variable`, NAME=VALUE")
	flags.StringArrayVar(&f.envRm, "env-rm", nil, "remove a `variable`")
	flags.StringArrayVar(&f.labelAdd, "label-add", nil, "set a `label` of the service, NAME=VALUE")
	flags.StringArrayVar(&f.labelRm, "label-rm", nil, "remove a `label` of the service")
	flags.StringArrayVar(&f.constraintAdd, "constraint-add", nil, "add a `constraint`, such as node.labels.disk==ssd")
	flags.StringArrayVar(&f.constraintRm, "constraint-rm", nil, "remove a `constraint`")
	flags.StringArrayVar(&f.publishAdd, "publish-add", nil, "publish a `port`, such as 8080:80")
	flags.StringArrayVar(&f.publishRm, "publish-rm", nil, "remove a published `port`, identified by its target port")
	flags.Int32("replicas", 0, "`number` of tasks")
	flags.String("user", "", "`user` to run as")
	flags.String("workdir", "", "`folder` to run in")
	flags.String("limit-cpu", "", "maximum `number` of CPUs per task; 0: no limit")
	flags.String("limit-memory", "", "maximum `bytes` of memory per task, such as 512M")
	flags.String("reserve-cpu", "", "`number` of CPUs to reserve per task")
	flags.String("reserve-memory", "", "`bytes` of memory to reserve per task")
	flags.String("update-parallelism", "", "`number` of tasks that an update replaces at once")
	flags.String("update-delay", "", "`time` between the steps of an update, such as 10s")
	timeoutFlag(cmd, &timeout)
	dryRunFlag(cmd, &dry)
	cli.AcceptFlag(cmd, &accept, api.RiskEmptyData, api.RiskLockout, api.RiskNoSnapshot)
	return cmd
}

// changes returns the changes that the flags describe to a service.
func (f *updateFlags) changes(cmd *cobra.Command, current *api.ServiceSpec) ([]*api.FieldChange, error) {
	var all []*api.FieldChange
	set := func(path, value string) { all = append(all, &api.FieldChange{Path: path, New: value}) }
	if err := changeSingleValues(cmd, set); err != nil {
		return nil, err
	}
	if err := changeMap("task.env", f.envAdd, f.envRm, set); err != nil {
		return nil, err
	}
	if err := changeMap("labels", f.labelAdd, f.labelRm, set); err != nil {
		return nil, err
	}
	f.changeConstraints(current.GetPlacement().GetConstraints(), set)
	if err := f.changePorts(set); err != nil {
		return nil, err
	}
	// The sort is stable, so that changes to the same field keep their order.
	slices.SortStableFunc(all, func(a, b *api.FieldChange) int { return strings.Compare(a.Path, b.Path) })
	return all, nil
}

// setField records a change to the field at a path, as for `orch service set`. An empty value removes the field.
type setField func(path, value string)

// changeSingleValues records the changes of the flags that can't be repeated.
func changeSingleValues(cmd *cobra.Command, set setField) error {
	for flag, path := range map[string]string{
		"image": "task.image", "user": "task.user", "workdir": "task.workdir",
		"update-parallelism": "update.parallelism", "update-delay": "update.delay", "replicas": "replicas",
	} {
		if cmd.Flags().Changed(flag) {
			set(path, cmd.Flag(flag).Value.String())
		}
	}
	if cmd.Flags().Changed("args") {
		set("task.command", toJSON(strings.Fields(cmd.Flag("args").Value.String())))
	}
	for flag, path := range map[string]string{
		"limit-cpu": "task.resources.cpus_limit_milli", "reserve-cpu": "task.resources.cpus_milli",
	} {
		if cmd.Flags().Changed(flag) {
			n, err := strconv.ParseFloat(cmd.Flag(flag).Value.String(), 64)
			if err != nil || n < 0 {
				return fmt.Errorf("--%s: write a number of CPUs, such as 0.5", flag)
			}
			set(path, strconv.Itoa(int(math.Round(n*1000))))
		}
	}
	for flag, path := range map[string]string{
		"limit-memory": "task.resources.memory_limit", "reserve-memory": "task.resources.memory",
	} {
		if cmd.Flags().Changed(flag) {
			n, err := units.RAMInBytes(cmd.Flag(flag).Value.String())
			if err != nil {
				return fmt.Errorf("--%s: write a number of bytes, such as 512M", flag)
			}
			set(path, strconv.FormatInt(n, 10))
		}
	}
	return nil
}

// changeMap adds entries of the form NAME=VALUE to the map at path, and removes names from it.
func changeMap(path string, add, remove []string, set setField) error {
	for _, text := range add {
		name, value, ok := strings.Cut(text, "=")
		if !ok || name == "" {
			return fmt.Errorf("%q: write NAME=VALUE", text)
		}
		set(fmt.Sprintf("%s[%s]", path, name), toJSON(value))
	}
	for _, name := range remove {
		set(fmt.Sprintf("%s[%s]", path, name), "")
	}
	return nil
}

// changeConstraints replaces the whole list of constraints, if a flag changes it.
func (f *updateFlags) changeConstraints(current []string, set setField) {
	if len(f.constraintAdd)+len(f.constraintRm) == 0 {
		return
	}
	next := slices.DeleteFunc(slices.Clone(current), func(c string) bool { return slices.Contains(f.constraintRm, c) })
	next = append(next, f.constraintAdd...)
	if len(next) > 0 {
		set("placement.constraints", toJSON(next))
	} else {
		set("placement.constraints", "")
	}
}

func (f *updateFlags) changePorts(set setField) error {
	isAdded := map[string]bool{} // by target port
	for _, text := range f.publishAdd {
		publish, target, _ := strings.Cut(text, ":")
		if !isPort(publish) || !isPort(target) {
			return fmt.Errorf("--publish-add %s: write PUBLISHED:TARGET, such as 8080:80", text)
		}
		set(fmt.Sprintf("ports[%s]", target),
			fmt.Sprintf(`{"target": %s, "publish": %s, "protocol": "tcp", "mode": "ingress"}`, target, publish))
		isAdded[target] = true
	}
	for _, target := range f.publishRm {
		// As in Docker, `--publish-rm 80 --publish-add 8081:80` moves a port. The addition replaces the old one, and
		// the engine applies removals last, so this one would remove the new port.
		if isAdded[target] {
			continue
		}
		set(fmt.Sprintf("ports[%s]", target), "")
	}
	return nil
}

func isPort(text string) bool {
	_, err := strconv.ParseUint(text, 10, 16)
	return err == nil
}

func toJSON(v any) string {
	b, _ := json.Marshal(v) // texts and lists of them have no errors
	return string(b)
}
