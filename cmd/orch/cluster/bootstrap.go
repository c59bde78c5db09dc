package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/socket"
	"orch/cmd/internal/sshexec"
	"orch/cmd/internal/version"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/internal/atomicfile"
	"orch/internal/shellwords"
)

// bootstrapFlags are the flags of `orch bootstrap` and `orch upgrade`.
type bootstrapFlags struct {
	bootstrap.Options
	dialer       sshexec.Dialer
	join         string
	ssh          string
	binaries     map[string]*string // paths by architecture
	askSudo      bool
	output       string
	yes, reset   bool
	backup       backupSource
	context      string // the one that was saved
	contextNotes string // what the operator must know about the default context
}

func bootstrapCommand() *cobra.Command {
	f := &bootstrapFlags{}
	cmd := &cobra.Command{
		Use:   "bootstrap HOSTS.TXT",
		Short: "Install orch on SSH hosts and form a cluster",
		Long: `Install orch on Linux hosts by SSH and form a cluster, or add the hosts to one.

HOSTS.TXT lists one host per line; it may also be an executable that prints such
lines, or "-" for standard input:

  [user@]host[:port] [role=engine|worker] [name=n1] [label.disk=ssd]
      [key=~/.ssh/id] [jump=bastion] [hostkey=SHA256:…]
      [addr=10.0.0.5] [public=203.0.113.5|none]
  @more.txt                        # another file of hosts

Other nodes reach a host at addr=, by default the address of its own that SSH
arrives at. Operators and clients reach it at public=, by default the line's.

~/.ssh/config, ssh-agent and known_hosts are used as by ssh; the system's ssh is
used for what Go's client doesn't support (ProxyCommand, Match exec, PKCS#11).
The user must be root or have sudo.

All hosts are checked before any is changed. The command is idempotent: run it
again to continue after a failure, to repair hosts or to change labels. A host
that fails doesn't stop the others; it is written to hosts.failed.txt, which
stays until you delete it.

--restore brings a cluster back on empty hosts: from a backup target, with its
images and the data of its volumes, or from a file of ` + "`orch cluster backup`" + `.
Each host takes the place of the old node with its name, and gets its labels;
other old nodes are removed. The old cluster must be gone, because the restored
one writes to the same targets, and deletes old backups there. The exit code is
1 unless all volumes and stacks are back. Run it again to continue.

Only the cluster of the key file is restored. If the target has forks of it,
orch lists them and asks; with --yes or without a terminal, --backup must name
one.

--rehearse tests a restore on spare hosts, while the real cluster runs. That
cluster writes to no target, orders no certificate, sends no webhook and runs no
scheduled job, but its services can reach whatever the real ones can. It gets
its own context, and --reset removes it.

--reset removes orch, its tasks and its files, and lists the volumes and images
that stay. With --delete-data, it deletes them too, even after an earlier reset.
External and adopted volumes, mounted host folders and backups on targets always
stay.

Exit code 0: all hosts are nodes. 1: there is no cluster, with the reason. 2:
some hosts failed, or the arguments or the inventory are invalid.`,
		Example: "  orch bootstrap hosts.txt --install-docker\n" +
			"  orch bootstrap hosts.txt --restore offsite --key offsite.key\n" +
			"  orch bootstrap spare.txt --restore offsite --key offsite.key --rehearse",
		Args: cli.Exactly("an inventory, a file of hosts"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd, args[0]) },
	}
	f.flags(cmd)
	flags := cmd.Flags()
	flags.StringVar(&f.Cluster, "cluster", "", "`name` of the cluster and of its context (default orch)")
	flags.StringVar(&f.join, "join", "", "add the hosts to the cluster of this saved `context`")
	flags.IntVar(&f.Port, "port", 4747, "the engines' `port`")
	flags.BoolVar(&f.InstallDocker, "install-docker", false,
		"install Docker where it is missing, from the distribution's packages")
	flags.BoolVar(&f.InstallRestic, "install-restic", false,
		"install restic for backups in the same way (default: as --install-docker)")
	flags.BoolVar(&f.RequireDocker, "require-docker", false, "fail, not just warn, if a host has no Docker")
	flags.BoolVar(&f.reset, "reset", false, "remove orch, its tasks and its files from the hosts; volumes stay")
	flags.BoolVar(&f.DeleteData, "delete-data", false, "with --reset: also delete its volumes and images")
	flags.StringVar(&f.backup.from, "restore", "",
		"restore a cluster from a `backup`: a target's name or URL, with --key, or a file")
	f.backup.flags(cmd)
	flags.BoolVar(&f.backup.rehearse, "rehearse", false, "with --restore: only test the restore, on spare hosts")
	cli.YesFlag(cmd, &f.yes)
	return cmd
}

// flags adds the flags that bootstrap and upgrade have in common.
func (f *bootstrapFlags) flags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.StringVar(&f.DataDir, "data-dir", "/var/lib/orch", "data `folder` on the hosts")
	flags.StringVar(&f.BinDir, "bin-dir", "/usr/local/bin", "`folder` of the binary on the hosts")
	flags.IntVar(&f.Parallel, "parallel", 10, "how many hosts at a time")
	flags.BoolVar(&f.DryRun, "dry-run", false, "show what would be done, and change nothing")
	flags.BoolVar(&f.dialer.AcceptNew, "accept-new", false,
		"trust the keys of hosts that aren't in known_hosts, and add them there")
	flags.StringVar(&f.ssh, "ssh", "auto", "auto, or system: always use the system's ssh")
	flags.StringVarP(&f.dialer.ConfigFile, "ssh-config", "F", "",
		"ssh's configuration `file` (default ~/.ssh/config and /etc/ssh/ssh_config)")
	flags.BoolVar(&f.askSudo, "ask-sudo-password", false,
		"ask for the sudo password once (default $ORCH_SUDO_PASSWORD)")
	f.binaries = map[string]*string{}
	for _, arch := range []string{"amd64", "arm64"} {
		f.binaries[arch] = flags.String("binary-"+arch, "",
			"orch binary for hosts of this architecture, a `file` (default: the one installed with this orch)")
	}
	flags.StringVarP(&f.output, "output", "o", "text", "text, or json: a line for each event")
}

// prepare checks the flags, and reads the inventory and the files that they name.
func (f *bootstrapFlags) prepare(cmd *cobra.Command, inventory string) (*bootstrapProgress, error) {
	if err := cli.CheckOutput(f.output, "text", "json"); err != nil {
		return nil, err
	}
	if f.ssh != "auto" && f.ssh != "system" {
		return nil, cli.Exit(2, fmt.Sprintf("orch: --ssh %s: want auto or system", f.ssh))
	}
	if f.DeleteData && !f.reset {
		return nil, cli.Exit(2, "orch: --delete-data needs --reset")
	}
	hosts, err := bootstrap.Read(cmd.Context(), inventory, cmd.InOrStdin())
	if err != nil {
		return nil, cli.Exit(2, "orch: "+err.Error())
	}
	f.Hosts = hosts
	if err := f.announce(cmd, inventory); err != nil {
		return nil, err
	}
	if err := f.loadBinaries(); err != nil {
		return nil, err
	}
	p := newBootstrapProgress(cmd.OutOrStdout(), f.output == "json")
	f.dialer.System = f.ssh == "system"
	if inventory != "-" && term.IsTerminal(int(os.Stdin.Fd())) {
		f.dialer.Ask, f.dialer.Pause = p.ask, p.pause
	}
	f.Dial, f.Resolve = f.dialer.Dial, f.dialer.Resolve
	if err := f.chooseSudoPassword(p); err != nil {
		return nil, err
	}
	f.Report, f.Findings = p.event, p.findings
	host, _ := os.Hostname()
	f.Owner = fmt.Sprintf("%s by %s@%s, process %d", cmd.CommandPath(), os.Getenv("USER"), host, os.Getpid())
	f.Connect = func(dial func(context.Context) (net.Conn, error)) bootstrap.Cluster {
		h := socket.Client(dial)
		return bootstrapCluster{apiconnect.NewClusterServiceClient(h, socket.URL, clients.ClientOptions())}
	}
	if f.join != "" {
		client, err := clients.Dial(cmd.Context(), f.join)
		if err != nil {
			return nil, err
		}
		f.Join = bootstrapCluster{client}
	}
	return p, nil
}

// chooseSudoPassword sets where the password comes from if a host needs one. A terminal is used even without
// --ask-sudo-password, which only makes the lack of one an error.
func (f *bootstrapFlags) chooseSudoPassword(p *bootstrapProgress) error {
	if password, ok := os.LookupEnv("ORCH_SUDO_PASSWORD"); ok {
		f.SudoPassword = func() (string, error) { return password, nil }
	} else if f.dialer.Ask != nil {
		f.SudoPassword = func() (string, error) { return p.ask("sudo password on the hosts: ") }
	} else if f.askSudo {
		return errors.New("--ask-sudo-password: standard input is not a terminal; set ORCH_SUDO_PASSWORD")
	}
	return nil
}

// loadBinaries reads the binary to upload for each architecture. It defaults to the one that belongs to this program.
func (f *bootstrapFlags) loadBinaries() error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot find this binary, to upload it: %w", err)
	}
	installed := bootstrap.Installation{Path: self, OS: runtime.GOOS, Arch: runtime.GOARCH, Build: version.Current()}
	f.Binaries, f.Unavailable = map[string]*bootstrap.Binary{}, map[string]error{}
	for arch, path := range f.binaries {
		if *path == "" {
			f.Binaries[arch], f.Unavailable[arch] = installed.Binary(arch)
			continue
		}
		b, actualArch, err := bootstrap.LoadBinary(*path)
		if err != nil {
			return fmt.Errorf("cannot upload orch: %w", err)
		}
		if actualArch != arch {
			return cli.Exit(2, fmt.Sprintf("orch: --binary-%s: %s is for %s", arch, *path, actualArch))
		}
		f.Binaries[arch] = b
	}
	return nil
}

// run installs orch on the hosts or, with --reset, removes it.
func (f *bootstrapFlags) run(cmd *cobra.Command, inventory string) error {
	p, err := f.prepare(cmd, inventory)
	if err != nil {
		return err
	}
	if !cmd.Flags().Changed("install-restic") {
		f.InstallRestic = f.InstallDocker
	}
	f.Credentials = f.saveAndTestContext
	recovered := &recovery{cmd: cmd, json: f.output == "json", replacesAll: true, started: time.Now()}
	if err := f.prepareRestore(cmd, p, recovered); err != nil {
		return err
	}
	do := bootstrap.Run
	if f.reset {
		if err := cli.Confirm(cmd, f.yes || f.DryRun, f.resetQuestion()); err != nil {
			return err
		}
		do = bootstrap.Reset
	}
	r, err := do(cmd.Context(), f.Options)
	p.stop()
	defer fmt.Fprint(cmd.ErrOrStderr(), f.contextNotes) // last, and also after a failure
	if r == nil {
		return err
	}
	if f.DryRun {
		p.plans(r.Plans)
	}
	if len(r.Failed) > 0 && !f.DryRun && f.Restore == nil { // a restore is repeated with all hosts
		if e := f.writeFailed(cmd, inventory, r); e != nil {
			err = errors.Join(err, e)
		}
	}
	if err != nil {
		return err
	}
	if f.Restore != nil && !f.DryRun {
		return recovered.summary(r.Cluster)
	}
	p.summary(r, f.reset, f.DryRun)
	if f.output == "json" {
		cmd.SetOut(cmd.ErrOrStderr()) // the lines below aren't JSON
	}
	if err := removeEndedContexts(cmd, r.Left, r.Rehearsal); err != nil {
		return err
	}
	if len(r.Failed) > 0 {
		return cli.Exit(2, "")
	}
	f.noteFinishedRetry(cmd, inventory)
	return nil
}

// noteFinishedRetry follows a run in which no host has failed. It doesn't delete failedFile, because the same command
// must succeed if it is repeated.
func (f *bootstrapFlags) noteFinishedRetry(cmd *cobra.Command, inventory string) {
	if filepath.Base(inventory) == failedFile && !f.DryRun {
		fmt.Fprintf(cmd.ErrOrStderr(), "All hosts in %s are done, so you can delete that file.\n", inventory)
	}
}

func (f *bootstrapFlags) resetQuestion() string {
	hosts := cli.Counted(len(f.Hosts), "host")
	if f.DeleteData {
		return "Remove orch from " + hosts + ", and delete its volumes and images?"
	}
	return "Remove orch, its tasks and its files from " + hosts + ", and keep its volumes?"
}

// prepareRestore checks the flags of a restore, and reads what they name.
func (f *bootstrapFlags) prepareRestore(cmd *cobra.Command, p *bootstrapProgress, data *recovery) error {
	hasConflictingFlag := f.reset || f.join != "" || f.Cluster != ""
	if f.backup.from != "" && hasConflictingFlag {
		return cli.Exit(2, "orch: --restore can't be combined with --reset, --join or --cluster")
	}
	if err := f.backup.load(cmd, "--restore"); err != nil || f.backup.from == "" {
		return err
	}
	f.Restore = f.backup.forBootstrap()
	f.Restore.Begin = func() error { return f.warnOfOriginal(cmd, p) }
	f.Restore.Choose = func(list string) (string, error) {
		p.stop() // no other host is at work yet
		return chooseBackup(cmd, list, f.yes)
	}
	f.Restore.Finish = func(ctx context.Context, c bootstrap.Cluster, record *datadir.Restored) error {
		p.stop()
		return data.run(ctx, c.(bootstrapCluster).client, record)
	}
	return nil
}

// failedFile is the inventory of the hosts that failed, in the current folder.
const failedFile = "hosts.failed.txt"

// writeFailed writes failedFile and prints the command that retries its hosts, unless the run was interrupted.
func (f *bootstrapFlags) writeFailed(cmd *cobra.Command, inventory string, r *bootstrap.Result) error {
	if cmd.Context().Err() != nil { // the hosts whose turn had not come are not among the failed ones
		fmt.Fprintln(cmd.ErrOrStderr(), "Not all hosts are done. To continue, run the same command again.")
		return nil
	}
	retry := f.retryCommand(cmd, r)
	text := fmt.Sprintf("# Failed at %s, of %s. Retry: %s\n", time.Now().Format(time.RFC3339), inventory, retry)
	for _, h := range r.Failed {
		text += h.Line
		// A host keeps the role that it was given as part of the whole inventory.
		if h.Role != "" && !strings.Contains(h.Line, "role=") {
			text += " role=" + api.RoleName(h.Role)
		}
		text += "\n"
	}
	if err := atomicfile.WriteOutputFile(failedFile, []byte(text), 0o644); err != nil {
		return fmt.Errorf("cannot write the hosts that failed: %w", err)
	}
	path, _ := filepath.Abs(failedFile)
	fmt.Fprintf(cmd.ErrOrStderr(), "%d of %d hosts failed; they are in %s. After fixing them, run: %s\n",
		len(r.Failed), len(f.Hosts), path, retry)
	return nil
}

// retryCommand returns the command that repeats a run, with all its flags, for the hosts in failedFile.
func (f *bootstrapFlags) retryCommand(cmd *cobra.Command, r *bootstrap.Result) string {
	retry := cmd.CommandPath()
	var covered []string // the flags that the start of the command stands for
	if f.reset {
		retry += " --reset"
		covered = []string{"reset"}
	} else if r.Cluster != "" { // on their own, the failed hosts would form another cluster
		retry += " --join " + cmp.Or(f.join, f.context, r.Cluster)
		covered = []string{"join", "cluster"}
	}
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if !slices.Contains(covered, flag.Name) {
			retry += " " + formatFlag(flag)
		}
	})
	if r.MissingFlags != "" { // they come last, as they may override an earlier value
		retry += " " + r.MissingFlags
	}
	return retry + " " + failedFile
}

// formatFlag returns a flag with its value, as it is typed in a shell.
func formatFlag(flag *pflag.Flag) string {
	value := flag.Value.String()
	switch {
	case flag.Value.Type() != "bool":
		return "--" + flag.Name + " " + shellwords.Quote(value)
	case value == "false":
		return "--" + flag.Name + "=false"
	}
	return "--" + flag.Name
}
