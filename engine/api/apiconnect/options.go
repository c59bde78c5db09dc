package apiconnect

import (
	"math"

	"connectrpc.com/connect"
)

// Uncompressed is the option for handlers whose responses are small or stay on the host. By default each one is
// compressed, which takes more than 1 MB of memory however short it is.
func Uncompressed() connect.HandlerOption { return connect.WithCompressMinBytes(math.MaxInt) }
