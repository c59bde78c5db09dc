package cluster

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/keyfiles"
	"orch/cmd/internal/local"
	"orch/cmd/internal/targetaccess"
	"orch/cmd/internal/term"
	"orch/engine/membership/datadir"
	"orch/internal/restic"
)

// backupSource is the backup that a cluster is restored from: a file or a target, with its key.
type backupSource struct {
	from, keyPath string
	at            cli.Moment
	id            string // of the backup
	rehearse      bool
	isFile        bool // from is no target, although there may be a key
	access        targetaccess.Flags

	source   string // identifies the backup, so that a second run recognizes its restore
	state    []byte // the file
	key      restic.KeyFile
	location restic.Location
}

func (b *backupSource) flags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&b.keyPath, "key", "", "`file` with the recovery key of the target or the backup")
	cmd.Flags().Var(&b.at, "at", "from a target: restore the newest state that isn't newer than this `time`")
	cmd.Flags().StringVar(&b.id, "backup", "",
		"from a target: restore the state with this `id`, as in the list of forks")
	b.access.Add(cmd.Flags())
}

func (b *backupSource) isTarget() bool { return b.keyPath != "" && !b.isFile }

// clusterID returns the id of the backup's cluster, or "" if the file doesn't have it.
func (b *backupSource) clusterID() string {
	var header struct {
		ClusterID string `json:"cluster_id"`
	}
	_ = json.NewDecoder(bytes.NewReader(b.state)).Decode(&header) // the restore reports a damaged file
	return cmp.Or(header.ClusterID, b.key.ClusterID)
}

// load checks the flags, and reads the files that they name. flag is the one that names a target.
func (b *backupSource) load(cmd *cobra.Command, flag string) error {
	if b.from != "" && b.keyPath != "" {
		var err error
		if b.key, err = restic.ReadKeyFile(b.keyPath); err != nil {
			return err
		}
		info, err := os.Stat(b.from)
		namesFile := err == nil && !info.IsDir() && b.from != b.key.Target
		b.isFile = b.isFile || namesFile
	}
	canSelectByID := b.id != "" && b.isTarget() && b.at.IsZero()
	switch {
	case b.from == "" && b.isTarget():
		return cli.Exit(2, fmt.Sprintf("orch: --key needs %s TARGET", flag))
	case b.from == "" && b.rehearse:
		return cli.Exit(2, fmt.Sprintf("orch: --rehearse needs %s", flag))
	case cmd.Flags().Changed("backup") && !canSelectByID:
		return cli.Exit(2, fmt.Sprintf("orch: --backup needs an id and %s TARGET --key FILE, and excludes --at", flag))
	case b.isTarget():
		return b.loadTarget(cmd)
	case !b.at.IsZero() || b.access != (targetaccess.Flags{}):
		return cli.Exit(2, fmt.Sprintf("orch: --at and a target's credentials need %s TARGET --key FILE", flag))
	case b.from == "":
		return nil
	}
	if err := b.loadFile(); err != nil {
		return fmt.Errorf("%w; a backup target needs %s TARGET --key FILE", err, flag)
	}
	return b.decryptFile()
}

// decryptFile opens the backup with --key, or else with one of the recovery keys in the current folder.
func (b *backupSource) decryptFile() (err error) {
	var keys []string
	if b.keyPath != "" {
		keys = append(keys, b.key.Key)
	} else {
		for _, found := range keyFilesHere() {
			keys = append(keys, found.Key)
		}
	}
	if b.state, err = keyfiles.DecryptBackup(b.state, keys...); err != nil {
		return fmt.Errorf("cannot read %s: %w", b.from, err)
	}
	return nil
}

// loadFile reads the backup once, as it may be a pipe. An engine holds the state in memory, too.
func (b *backupSource) loadFile() error {
	file, err := os.Open(b.from)
	if err != nil {
		return fmt.Errorf("cannot read the backup: %w", err)
	}
	defer file.Close()
	var content bytes.Buffer
	// Check the start first, so that a wrong file of any size isn't read into memory.
	_, err = io.CopyN(&content, file, int64(len(keyfiles.BackupStart)))
	if content.String() == keyfiles.BackupStart {
		_, err = content.ReadFrom(file)
	} else if err == nil || err == io.EOF {
		return fmt.Errorf("%s: this is not an orch backup", b.from)
	}
	if err != nil {
		return fmt.Errorf("cannot read the backup: %w", err)
	}
	b.state, b.source = content.Bytes(), fmt.Sprintf("file %x", sha256.Sum256(content.Bytes()))
	return nil
}

func (b *backupSource) loadTarget(cmd *cobra.Command) (err error) {
	saved := b.key
	switch {
	case strings.ContainsAny(b.from, ":/"): // a URL or a folder, which overrides the one in the key file
		b.key.URL = b.from
	case b.key.URL == "":
		return cli.Exit(2, fmt.Sprintf("orch: %s has no URL: give the target's URL instead of its name", b.keyPath))
	case b.from != b.key.Target:
		return cli.Exit(2, fmt.Sprintf("orch: %s is the key of target %q, not of %q", b.keyPath, b.key.Target, b.from))
	}
	if b.location, err = restic.ParseURL(b.key.URL); err != nil {
		return cli.Exit(2, "orch: "+err.Error())
	}
	b.key.URL = b.location.URL
	if b.key.Access, err = b.access.Read(cmd.Context(), b.location, saved); err != nil {
		return err
	}
	savedID := saved.Access.Env[restic.AccessKeyID]
	isOverridden := savedID != "" && savedID != b.key.Access.Env[restic.AccessKeyID]
	if b.location.Kind == restic.S3 && isOverridden {
		fmt.Fprintf(cmd.ErrOrStderr(), "Using the credentials in $%s instead of the key file's.\n", restic.AccessKeyID)
	}
	b.source = strings.TrimSpace(fmt.Sprintf("target %s %s", restic.KeyDigest(b.key.Key), b.at.String()+b.id))
	return nil
}

// restorer returns what makes this host the engine of the backup's cluster.
func (b *backupSource) restorer(cmd *cobra.Command, o *hostOptions) func(*datadir.Folder) error {
	r := local.Restoration{Target: b.key, At: b.at.Time, Node: o.name, Address: o.advertise, Source: b.source}
	r.Backup = b.id
	r.Choose = func(list string) (string, error) { return chooseBackup(cmd, list, false) }
	if !b.isTarget() {
		r.File = bytes.NewReader(b.state)
	}
	return func(f *datadir.Folder) error { return local.Restore(cmd.Context(), f, r) }
}

// forBootstrap returns the same for the first host of an inventory.
func (b *backupSource) forBootstrap() *bootstrap.Restore {
	r := &bootstrap.Restore{From: b.from, Source: b.source, Args: []string{"--source", b.source}, Input: b.state}
	r.Rehearsal = b.rehearse
	// An older orch on the host refuses the unknown flag, and so can't turn a rehearsal into a real restore.
	if b.rehearse {
		r.Args = append(r.Args, "--rehearse")
	}
	if b.id != "" {
		r.Args = append(r.Args, "--backup="+b.id)
	}
	if !b.isTarget() {
		return r
	}
	r.From = b.key.URL
	r.Input = b.key.Text()
	r.Args = append(r.Args, "--target")
	r.Programs = []string{"restic"}
	if b.location.Kind == restic.SFTP {
		r.Programs = append(r.Programs, "ssh")
	}
	if !b.at.IsZero() {
		r.Args = append(r.Args, "--at", b.at.UTC().Format(time.RFC3339Nano))
	}
	return r
}

var errNoChoice = errors.New("no backup was chosen, so nothing was restored: name one with --backup ID")

// chooseBackup shows a list of backups, and asks for the id of one. There is no default that --yes could accept.
func chooseBackup(cmd *cobra.Command, list string, yes bool) (string, error) {
	for line := range strings.SplitSeq(list, "\n") {
		fmt.Fprintln(cmd.ErrOrStderr(), term.Line(line))
	}
	in := cli.Terminal(cmd)
	if yes || in == nil {
		return "", errNoChoice
	}
	fmt.Fprint(cmd.ErrOrStderr(), "Id of the backup to restore: ")
	answer := make(chan string, 1)
	go func() { // after an interrupt, it ends with the process
		id := ""
		_, _ = fmt.Fscanln(in, &id) // an empty line means none
		answer <- id
	}()
	select {
	case id := <-answer:
		if id != "" {
			return id, nil
		}
	case <-cmd.Context().Done():
	}
	return "", errNoChoice
}
