package render

import (
	"fmt"
	"io"

	"orch/engine/api"
)

// PrintNodeRisk prints the sites that go down with a node, and the data that only it has.
func PrintNodeRisk(w io.Writer, r *api.NodeRisk) {
	fmt.Fprintf(w, "These depend on node %s:\n", r.Node)
	for _, site := range r.Sites {
		fmt.Fprintf(w, "  %s goes down with it\n", site)
	}
	for _, v := range r.Volumes {
		fmt.Fprintf(w, "  volume %s is only there (%s)\n", v.Id, v.Protection)
	}
}
