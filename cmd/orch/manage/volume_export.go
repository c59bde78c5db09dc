package manage

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"
	xterm "golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/bytesize"
)

func volumeExport() *cobra.Command {
	var generation uint64
	var force bool
	archive := &api.TunnelArchive{}
	cmd := &cobra.Command{
		Use: "export STACK/VOLUME [FILE|-]", Short: "Export a volume as a tar archive", Args: volumeAndOptional,
		Long: `Export a volume's files as a tar archive, to FILE or to standard output. A FILE
that ends in .gz or .tgz is compressed. The file appears only once it is
complete.

Tasks keep running. While one writes to the volume, the archive is not a
consistent backup of a database: stop the stack first, or use the database's own
tool with ` + "`orch exec`" + `.`,
		Example: `  orch volume export shop/data data.tar.gz
  orch volume export shop/data | tar -t
  orch volume export shop/data old.tar --generation 0`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		id, file := args[0], archiveFile(args)
		if cmd.Flags().Changed("generation") {
			archive.Generation = &generation
		}
		if err := render.RequireVolumeRows(cmd.Context(), client, "`orch volume export`"); err != nil {
			return err
		}
		var node string
		var live bool
		size, err := writeArchive(file, force, func(w io.Writer) error {
			link, err := tunnels.Open(cmd.Context(), client, archiveStart(id, archive))
			if err != nil {
				return err
			}
			defer link.Close()
			result, err := link.Print(w, io.Discard)
			if err == nil && result.Error != "" {
				err = errors.New(result.Error)
			}
			if err != nil {
				return fmt.Errorf("cannot export volume %s: %w", id, err)
			}
			node, live = link.Task.Node, result.Live
			return nil
		})
		if err != nil {
			return errors.Join(cmd.Context().Err(), err)
		}
		if live {
			stack, _, _ := strings.Cut(id, "/")
			fmt.Fprintf(cmd.ErrOrStderr(), "orch: volume %s was in use during the export, so the archive is not a "+
				"consistent backup of a database. For a consistent one, export between `orch stack stop %s` and "+
				"`orch stack start %[2]s`, or run the database's own tool, such as pg_dump, "+
				"with `orch exec`.\n", id, stack)
		}
		if file != "-" {
			fmt.Fprintf(cmd.ErrOrStderr(), "Exported volume %s from %s to %s (%s).\n",
				id, node, file, bytesize.Format(size))
		}
		return nil
	})
	cmd.Flags().StringVar(&archive.Node, "node", "", "the copy on this `node`, if several have one")
	cmd.Flags().Uint64Var(&generation, "generation", 0, "the generation with this `number`, even if it is in the trash")
	cmd.Flags().BoolVarP(&force, "force", "f", false, "replace FILE if it exists")
	return cmd
}

// volumeAndOptional is a cobra.PositionalArgs that accepts STACK/VOLUME and an optional file or node.
func volumeAndOptional(cmd *cobra.Command, args []string) error {
	if err := cli.UpTo(2)(cmd, args); err != nil {
		return err
	}
	return volumeArg(cmd, args[:min(len(args), 1)])
}

// archiveFile returns the file among the arguments; "-" stands for standard input or output.
func archiveFile(args []string) string {
	if len(args) < 2 {
		return "-"
	}
	return args[1]
}

func archiveStart(id string, archive *api.TunnelArchive) *api.TunnelStart {
	return &api.TunnelStart{Target: id, What: &api.TunnelStart_Archive{Archive: archive}}
}

// writeArchive has fill write to a file, and returns the number of bytes. A regular file only appears if fill succeeds.
func writeArchive(file string, force bool, fill func(io.Writer) error) (size int64, err error) {
	write := func(w io.Writer) error {
		if f, ok := w.(*os.File); ok && xterm.IsTerminal(int(f.Fd())) {
			return cli.Exit(2, "orch: refusing to write an archive to a terminal: name a file, or redirect the output")
		}
		w = countingWriter{w, &size}
		if !strings.HasSuffix(file, ".gz") && !strings.HasSuffix(file, ".tgz") {
			return fill(w)
		}
		z, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		if err := fill(z); err != nil {
			return err
		}
		return z.Close()
	}
	if file == "-" {
		err := write(os.Stdout) // the command's own writer replaces control characters
		return size, err
	}
	err = checkOutputFile(file, force)
	if err == nil {
		err = atomicfile.WriteOutput(file, 0o600, write)
	}
	if failed, ok := err.(*fs.PathError); ok { // it may name the temporary file
		err = fmt.Errorf("cannot write %s: %w", file, failed.Err)
	}
	return size, err
}

// checkOutputFile accepts a new file, a pipe or a device. It only accepts an existing regular file with --force.
func checkOutputFile(file string, force bool) error {
	info, err := os.Stat(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.IsDir():
		return fmt.Errorf("%s is a folder: name a file in it", file)
	case info.Mode().IsRegular() && !force:
		return fmt.Errorf("%s exists: name another file, or replace it with --force", file)
	}
	return nil
}

type countingWriter struct {
	w io.Writer
	n *int64
}

func (c countingWriter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	*c.n += int64(n)
	return n, err
}
