package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/targetaccess"
	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/engine/spec"
	"orch/internal/restic"
	"orch/internal/shellwords"
)

// targetFlags are the flags of `orch backup target add`.
type targetFlags struct {
	access       targetaccess.Flags
	key, saveKey string
	clusterEvery cli.Span
	replace      bool
}

func backupTargetAdd() *cobra.Command {
	f := targetFlags{clusterEvery: cli.Span(time.Hour)}
	cmd := &cobra.Command{
		Use: "add NAME URL", Short: "Test a place for backups, add it, and save its recovery key",
		Long: `Add a place for backups. One node writes a test object there, all nodes read it,
and one deletes it. From then on, the cluster's state is backed up there, and
a stack's volumes are from its next deployment on, except for previews. URL is
one of:

  s3:HOST/BUCKET[/PATH]         or s3:http://HOST:PORT/BUCKET[/PATH]
  sftp:USER@HOST:/PATH          or sftp://USER@HOST:PORT//PATH
  /FOLDER                       it must exist, and be shared by all nodes

S3 credentials come from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and, if set,
AWS_DEFAULT_REGION. SFTP needs --ssh-key, and the server's host key in your
known_hosts. The cluster stores them encrypted.

The recovery key file has everything that is needed to read the backups without
the cluster, including the credentials. Keep it in a safe place elsewhere.

Running the command again only repeats the test. With --replace, what you leave
out stays as it is, and a new URL must already have a copy of all backups.

Each cluster needs its own path. One that has another cluster's backups is
refused; if that cluster is gone for good, --replace takes its path over.`,
		Example: `  orch backup target add offsite s3:s3.amazonaws.com/acme-backups/prod
  orch backup target add nas sftp:backup@nas:/srv/orch --ssh-key backup_key
  orch backup target add disk /mnt/backups`,
		Args: cli.Exactly("a name", "a URL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := restic.ParseURL(args[1])
			if !spec.IsName(args[0]) {
				err = fmt.Errorf("invalid target name %q: use lowercase letters, digits and hyphens", args[0])
			}
			if err != nil {
				return cli.Exit(2, "orch: "+err.Error())
			}
			if err := needValues(cmd, "key", "save-key", "cacert", "ssh-key", "known-hosts"); err != nil {
				return err
			}
			if f.saveKey == "-" {
				return cli.Exit(2, "orch: --save-key needs a file here; afterwards, "+
					"`orch backup target key "+args[0]+" --save-key -` prints the key")
			}
			client, err := clients.Connect(cmd.Context())
			if err != nil {
				return err
			}
			return f.add(cmd, client, args[0], l)
		},
	}
	flags := cmd.Flags()
	f.access.Add(flags)
	flags.StringVar(&f.key, "key", "", "use the recovery key in this `file` instead of a new one")
	saveKeyFlag(cmd, &f.saveKey)
	flags.Var(&f.clusterEvery, "cluster-every", "back up the cluster's state at least this often")
	flags.BoolVar(&f.replace, "replace", false, "change the URL, credentials or interval of an existing target")
	return cmd
}

func (f targetFlags) add(cmd *cobra.Command, client clients.Cluster, name string, l restic.Location) error {
	ctx, path := cmd.Context(), cmp.Or(f.saveKey, defaultKeyPath(name))
	saved, err := restic.ReadKeyFile(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w; that file is not overwritten, and --save-key names another one", err)
	}
	var given restic.KeyFile
	if f.key != "" {
		if given, err = restic.ReadKeyFile(f.key); err != nil {
			return err
		}
	}
	file, isNew, err := f.keyFile(ctx, client, name, l, saved, given)
	if err != nil {
		return err
	}
	if err := build.KeepOutOfGit(ctx, path); err != nil {
		return err
	}
	if err := prepareKeyFile(path, file, saved); err != nil {
		return err
	}

	request := &api.PutBackupTargetRequest{
		Name: name, Url: l.URL, Replace: f.replace, KeyCluster: given.ClusterID,
		Secrets: &api.BackupSecrets{RecoveryKey: file.Key, Access: repository.AccessMessage(file.Access)},
	}
	if cmd.Flags().Changed("cluster-every") {
		request.ClusterEvery = durationpb.New(time.Duration(f.clusterEvery))
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "Testing %s ...\n", l.URL)
	r, err := clients.Call(ctx, client.PutBackupTarget, request)
	if err != nil {
		// After any other error, the cluster may have stored the target. The next attempt reuses the file.
		refusals := []connect.Code{
			connect.CodeInvalidArgument, connect.CodeFailedPrecondition, connect.CodePermissionDenied,
		}
		if saved.Key == "" && slices.Contains(refusals, connect.CodeOf(err)) {
			os.Remove(path)
		}
		return err
	}
	for _, warning := range r.Warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: "+warning+".")
	}
	// The credentials have passed their test, so an existing key file can get them; see prepareKeyFile.
	if err := file.Write(path); err != nil {
		return fmt.Errorf("the target is stored, but %s may have old credentials: %w; "+
			"`orch backup target key %s` saves the file again", path, err, name)
	}
	did := "Added backup target " + name
	if !isNew && f.replace {
		did = "Updated backup target " + name
	} else if !isNew {
		did = "Backup target " + name + " is unchanged"
	}
	return cli.Report(cmd, nil, "%s, tested on %s.\n"+
		"Deploy each stack again to start the daily backups of its volumes, except for previews.\n"+
		"The recovery key is in %s.\n%s", did, cli.Counted(len(r.Tested), "node"), path, keepTheKey)
}

// prepareKeyFile makes sure that the key is at path before any backup needs it. saved is what is there already.
// An existing file isn't changed yet, as the new credentials may fail their test.
func prepareKeyFile(path string, file, saved restic.KeyFile) error {
	hasOtherKey := saved.Key != "" && saved.Key != file.Key
	isOfOtherCluster := saved.ClusterID != "" && saved.ClusterID != file.ClusterID // CheckPath refuses that
	if hasOtherKey && !isOfOtherCluster {
		return fmt.Errorf("%s has the recovery key of another target, and is not overwritten: "+
			"--save-key names another file, and `--key %s` uses that key again", path, shellwords.Quote(path))
	}
	if err := file.CheckPath(path); err != nil {
		return fmt.Errorf("%w; --save-key names another file", err)
	}
	if saved.Key != "" {
		return nil
	}
	if err := file.Write(path); err != nil {
		return fmt.Errorf("%w; --save-key names another file", err)
	}
	return nil
}

// keyFile returns what the target is to have, and whether it is new. saved and given are the files at --save-key and
// --key, if there are any.
func (f targetFlags) keyFile(
	ctx context.Context, client clients.Cluster, name string, l restic.Location, saved, given restic.KeyFile,
) (file restic.KeyFile, isNew bool, err error) {
	file, err = storedKeyFile(ctx, client, name)
	isNew = connect.CodeOf(err) == connect.CodeNotFound
	if isNew {
		file, err = newKeyFile(ctx, client, name)
	}
	if err != nil {
		return file, false, err
	}
	before := file // supplies the credentials that the operator leaves out
	switch {
	case f.key != "":
		file.Key = given.Key
		if isNew {
			before = given
		}
	case isNew && saved.ClusterID == file.ClusterID && saved.URL == l.URL: // from an earlier attempt
		file.Key, before = saved.Key, saved
	case isNew:
		file.Key = restic.NewKey()
	}
	file.URL = l.URL
	file.Access, err = f.access.Read(ctx, l, before)
	return file, isNew, err
}
