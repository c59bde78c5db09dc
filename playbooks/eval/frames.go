package eval

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"
)

// A message between Worker and its child consists of the length of its body (4
// bytes, big-endian), its kind (one byte) and the body. The child answers each
// question with an op, an error, or a request for the bundle; it answers again once
// it has received the bundle.
const (
	questionMessage   = 'q' // frame of a Rollout with the question's journal, then a questionTrailer as JSON
	bundleMessage     = 'b' // frame of the Bundle
	opMessage         = 'o' // the Op
	errorMessage      = 'e' // a childResponse as JSON
	needBundleMessage = 'n' // empty
)

// questionTrailer has the parts of a question that aren't in its rollout.
type questionTrailer struct {
	Bundle string // hash of the bundle; "" without a bundle
	Params string
	Alert  bool

	IsPolicy bool
	Scale    []byte // the api.ScaleInput of a policy
}

// maxMessage limits the size of a message's body, in bytes; not a user's limit.
const maxMessage = MaxBundle + 16<<20

func writeMessage(w io.Writer, kind byte, body []byte) error {
	head := append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), kind)
	if _, err := w.Write(head); err != nil {
		return err
	}
	_, err := w.Write(body)
	return err
}

func writeFrame(w io.Writer, kind byte, m proto.Message, rest []byte) error {
	body, err := frame(m, rest)
	if err != nil {
		return err
	}
	return writeMessage(w, kind, body)
}

// readMessage reads one message, or returns io.EOF at the end of the stream.
func readMessage(r *bufio.Reader) (kind byte, body []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > maxMessage {
		return 0, nil, fmt.Errorf("a message of %d MiB is too large", n>>20)
	}
	body = make([]byte, n)
	if _, err := io.ReadFull(r, body); err != nil {
		return 0, nil, fmt.Errorf("incomplete message: %w", err)
	}
	return head[4], body, nil
}
