//go:build linux

package tunnel

import (
	"context"
	"errors"
	"io"

	"orch/engine/api"
)

// Volumes are the volumes of a node. It is implemented by transfer.Node. Both methods may close the stream.
type Volumes interface {
	// Export writes a volume as a tar archive. live reports that it may have changed meanwhile.
	Export(context.Context, *api.TunnelVolume, io.ReadWriteCloser) (live bool, err error)
	// Import reads a tar archive. It fails unless the stream ends with io.EOF.
	Import(context.Context, *api.TunnelVolume, io.ReadWriteCloser) error
}

// archive exports or imports a volume. Only what the leader has allowed counts, not the operator's first frame.
func (n *Node) archive(ctx context.Context, conn *Conn, v *api.TunnelVolume) *api.TunnelResult {
	result, stream := &api.TunnelResult{}, &archiveStream{reader: reader{c: conn}}
	var err error
	isExport := v.Operation == "" // only an import belongs to an operation on the volume
	if isExport {
		result.Live, err = n.Volumes.Export(ctx, v, stream)
	} else {
		err = n.Volumes.Import(ctx, v, stream)
	}
	if err != nil {
		result.Error = err.Error()
	}
	return result
}

// archiveStream is the data of a tunnel in both directions. After Close, the result can still be sent.
type archiveStream struct{ reader }

// Read only returns io.EOF if the operator has ended the data, not if the tunnel has ended.
func (s *archiveStream) Read(p []byte) (int, error) {
	n, err := s.reader.Read(p)
	if errors.Is(err, io.EOF) && !s.end {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

func (s *archiveStream) Write(p []byte) (int, error) { return s.c.Write(p) }

// Close unblocks Read and Write, also while the operator reads nothing.
func (s *archiveStream) Close() error {
	s.c.abort()
	return nil
}
