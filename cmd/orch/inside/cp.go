package inside

import (
	"fmt"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
)

func copyCommand() *cobra.Command {
	c := &copier{}
	role := &roleFlag{}
	var quiet bool
	cmd := &cobra.Command{
		Use: "cp TASK|SERVICE[.SLOT]:PATH PATH | PATH TASK|SERVICE[.SLOT]:PATH", Short: "Copy files from or to a task",
		Long: `Copy a file or a folder between this machine and a running task, on any node.
The task needs neither tar nor a shell. Nothing is replaced until the whole copy
has arrived, so an interrupted copy leaves the target as it was.

The rules are the same as for docker cp. If the target is an existing folder,
the copy is placed inside it; otherwise the target is the copy's name. FOLDER/.
stands for the contents of a folder. Modes and times are kept, and symbolic
links are copied as links. In a task, relative paths start at its working
folder, and copies belong to its user.

With - instead of a path on this machine, a tar archive is read or written.`,
		Example: "  orch cp shop/db.1:/var/lib/db/log .\n" +
			"  orch cp site/. shop/web.2:/srv/www\n" +
			"  orch cp shop/db:/etc - | tar -t",
		Args: cli.Exactly("a source", "a target"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			from, fromPath, isDownload := cutRemote(args[0])
			to, toPath, isUpload := cutRemote(args[1])
			switch {
			case isDownload == isUpload:
				return cli.Exit(2,
					"orch: exactly one of the two paths must be in a task, such as shop/web.1:/etc/hosts")
			case fromPath+toPath == "" || args[0] == "" || args[1] == "":
				return cli.Exit(2, "orch: a path is empty: write . for the working folder")
			}
			// A terminal that closes cancels the copy, so that it leaves no temporary files. Under nohup, it continues.
			if !signal.Ignored(syscall.SIGHUP) {
				ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
				defer stop()
				defer cmd.SetContext(cmd.Context())
				cmd.SetContext(ctx)
			}
			task, err := role.pick(cmd.Context(), client, from+to) // one of the two is empty
			if err != nil {
				return err
			}
			c.cmd, c.client = cmd, client
			c.progress = newProgress(cmd.ErrOrStderr(), quiet || args[1] == "-")
			defer c.progress.clear()
			if isDownload {
				return wrapCopyError("copy from", from, c.download(task, fromPath, args[1]))
			}
			return wrapCopyError("copy to", to, c.upload(args[0], task, toPath))
		}),
	}
	role.addTo(cmd)
	f := cmd.Flags()
	f.BoolVarP(&c.keepOwners, "archive", "a", false, "keep the user and group ids of the source")
	f.BoolVarP(&c.followLink, "follow-link", "L", false, "if the source is a symbolic link, copy its target")
	f.BoolVarP(&quiet, "quiet", "q", false, "don't show progress")
	return cmd
}

// IsInTask reports whether an argument of `orch cp` is a path in a task.
func IsInTask(arg string) bool {
	_, _, ok := cutRemote(arg)
	return ok
}

// cutRemote splits TASK:PATH. Paths on this machine that look like that can be written with ./ in front.
func cutRemote(arg string) (target, name string, ok bool) {
	target, name, ok = strings.Cut(arg, ":")
	isLocal := strings.HasPrefix(arg, "/") || strings.HasPrefix(arg, ".")
	if !ok || isLocal || cli.CheckServiceID(target) != nil {
		return "", "", false
	}
	return target, name, true
}

func wrapCopyError(what, target string, err error) error {
	if err != nil {
		return fmt.Errorf("cannot %s %s: %w", what, target, err)
	}
	return nil
}
