// Legacy: binaries from before 0.1.0 (2a761d3) have no mark that says which command set they support.

package bootstrap

import (
	"bytes"
)

// lastUnmarkedSet is the command set of the last build whose binary had no setMark.
const lastUnmarkedSet = 10

// unmarked identifies the builds without setMark, newest first, by a field of engine/api that came with their set.
var unmarked = []struct {
	field string
	set   uint32
}{
	{"add_operator_key", lastUnmarkedSet},
	{"mesh_address", 3},
}

// unmarkedSetOf is commandSetOf for a binary without setMark.
func unmarkedSetOf(binary []byte) uint32 {
	if !bytes.Contains(binary, []byte("engine/api/command.proto")) {
		return 0 // it isn't orch
	}
	for _, build := range unmarked {
		if bytes.Contains(binary, []byte("name="+build.field+",")) { // the struct tag in the generated code
			return build.set
		}
	}
	return 0
}
