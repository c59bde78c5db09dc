// Legacy: engines up to 0.2.0 refuse an unknown kind of tunnel with the code of any invalid request.

package tunnels

import (
	"strings"

	"connectrpc.com/connect"
)

// isUnknownKind reports whether a released engine has refused a kind of tunnel that is newer than it is.
func isUnknownKind(err error) bool {
	return connect.CodeOf(err) == connect.CodeInvalidArgument &&
		strings.HasSuffix(err.Error(), "this engine may be too old for that")
}
