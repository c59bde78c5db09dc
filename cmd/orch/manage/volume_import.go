package manage

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

func volumeImport() *cobra.Command {
	var node string
	var yes bool
	cmd := &cobra.Command{
		Use: "import STACK/VOLUME [FILE|-]", Short: "Replace a volume's files with the contents of a tar archive",
		Args: volumeAndOptional,
		Long: `Replace a volume's files with the contents of a tar archive, from FILE or from
standard input. The archive may be compressed with gzip.

The archive is unpacked next to the current data while the tasks keep running.
Once it is complete, the tasks restart on the new data and the old data goes to
the trash. Asks for confirmation; without a terminal, it needs --yes.`,
		Example: `  orch volume import shop/data data.tar.gz
  tar -C files -c . | orch volume import shop/data --yes
  orch volume import shop/data data.tar --node n2`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		ctx := cmd.Context()
		id, file := args[0], archiveFile(args)
		if err := render.RequireVolumeRows(ctx, client, "`orch volume import`"); err != nil {
			return err
		}
		in, name := cmd.InOrStdin(), "standard input"
		if file != "-" {
			f, err := os.Open(file)
			if err != nil {
				return err
			}
			defer f.Close()
			in, name = f, file
		} else if cli.Terminal(cmd) != nil {
			return cli.Exit(2, "orch: refusing to read an archive from a terminal: name a file, or redirect the input")
		}
		archive, err := interruptibly(ctx, func() (io.Reader, error) { return openArchive(in) })
		if err != nil {
			return fmt.Errorf("cannot import %s: %w", name, err)
		}
		question := fmt.Sprintf("Replace the data of volume %s with %s? Its tasks restart, and the old data goes to "+
			"the trash.", id, name)
		if err := cli.Confirm(cmd, yes, question); err != nil {
			return err
		}
		r, err := clients.Call(ctx, client.ImportVolume, &api.VolumeRequest{Volume: id, Node: node})
		if err != nil {
			return err
		}
		return runImport(cmd, client, id, r, archive)
	})
	cmd.Flags().StringVar(&node, "node", "", "the `node` for the data, if no node or several have the volume")
	cli.YesFlag(cmd, &yes)
	return cmd
}

// interruptibly returns the results of read, or ctx's error. A read of standard input can't be canceled, so it is left
// behind then.
func interruptibly[T any](ctx context.Context, read func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		value, err := read()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		return none, ctx.Err()
	}
}

// openArchive returns the tar archive in a file, which may be compressed. It refuses what doesn't start like one.
func openArchive(file io.Reader) (io.Reader, error) {
	const block = 512 // of tar
	in := bufio.NewReader(file)
	if start, _ := in.Peek(2); bytes.Equal(start, []byte{0x1f, 0x8b}) { // an error is returned again below
		z, err := gzip.NewReader(in)
		if err != nil {
			return nil, err
		}
		in = bufio.NewReader(z)
	}
	start, err := in.Peek(block)
	if err != nil && err != io.EOF {
		return nil, err
	}
	// Other errors are ignored: a valid header with a long name continues beyond the first block.
	switch _, err := tar.NewReader(bytes.NewReader(start)).Next(); {
	case err == io.EOF:
		return nil, errors.New("it has no files")
	case len(start) < block || errors.Is(err, tar.ErrHeader):
		return nil, errors.New("it is not a tar archive; decompress formats other than gzip first")
	}
	return in, nil
}

// cancelTimeout is how long a command that gives up an import waits for the cluster to cancel it.
const cancelTimeout = 5 * time.Second

// runImport sends the archive of an import that has started, and follows that to its end.
func runImport(
	cmd *cobra.Command, client clients.Cluster, id string, started *api.VolumeMove, archive io.Reader,
) error {
	ctx := cmd.Context()
	cancel := func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cancelTimeout)
		defer cancel()
		request := &api.VolumeRequest{Volume: id, Node: started.To}
		_, err := clients.Call(ctx, client.CancelVolumeOperation, request)
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "Importing into %s on %s.\n", id, started.To)
	following, stop := context.WithCancel(ctx)
	defer stop()
	cmd.SetContext(following)
	followed := make(chan error, 1)
	go func() { followed <- render.FollowVolumeOperation(cmd, client, started.Operation, "text") }()
	complete, err := upload(ctx, client, archiveStart(id, &api.TunnelArchive{Operation: started.Operation}), archive)
	if !complete {
		stop()
	}
	// After a complete upload, only the cluster knows the outcome, even if the node's result was lost.
	outcome := <-followed
	wasInterrupted := outcome != nil && ctx.Err() != nil
	if complete && !wasInterrupted {
		return outcome
	}
	// Without the end of the archive, the node fails the import by itself. Canceling frees the volume sooner.
	cancelErr := cancel()
	if cancelErr != nil && complete {
		return cli.Exit(1, fmt.Sprintf("orch: interrupted, but the import of volume %s could not be canceled: %s\n"+
			"`orch volume ls` shows its state.", id, clients.Explain(cancelErr)))
	}
	if ctx.Err() != nil {
		return cli.Exit(130, fmt.Sprintf("orch: interrupted; volume %s is unchanged", id))
	}
	return cli.Exit(1, fmt.Sprintf("orch: cannot import into volume %s: %s\nThe volume is unchanged.",
		id, clients.Explain(err)))
}

// upload sends an archive, and waits until the node has unpacked it. complete is false if the node can't accept it any
// more, because it has refused it or will never get its end.
func upload(
	ctx context.Context, client clients.Cluster, start *api.TunnelStart, archive io.Reader,
) (complete bool, err error) {
	link, err := tunnels.Open(ctx, client, start)
	if err != nil {
		return false, err
	}
	defer link.Close()
	// The node may refuse the archive at any time. That ends the copy, even while it waits for standard input.
	untilResult, stop := context.WithCancel(ctx)
	defer stop()
	var result *api.TunnelResult
	var linkErr error
	done := make(chan struct{})
	go func() { // ends with the link
		defer close(done)
		defer stop()
		result, linkErr = link.Print(io.Discard, io.Discard)
	}()
	_, err = interruptibly(untilResult, func() (int64, error) { return io.Copy(link, archiveReader{archive}) })
	if errors.As(err, new(readError)) {
		return false, err
	}
	complete = err == nil
	if complete {
		_ = link.CloseWrite() // if this fails, Print returns the reason
	}
	<-done
	switch {
	case linkErr != nil:
		return complete, linkErr
	case result.Error != "":
		return false, errors.New(result.Error)
	}
	return true, nil
}

// readError is an error of the archive's file, as opposed to one of the tunnel.
type readError struct{ error }

// archiveReader marks its errors as readError, because io.Copy does not say which side has failed.
type archiveReader struct{ r io.Reader }

func (r archiveReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = readError{errors.New("the archive is truncated")}
	case err != nil && err != io.EOF:
		err = readError{fmt.Errorf("cannot read the archive: %w", err)}
	}
	return n, err
}
