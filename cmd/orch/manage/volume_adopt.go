package manage

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func volumeAdopt() *cobra.Command {
	return copyChange{
		method:  clients.Cluster.AdoptVolume,
		hasOnly: true,
		question: func(rows []*api.Volume, describe func(*api.Volume) string) string {
			replaced := cmp.Or(replacedText(rows[1:], describe), "It replaces no other copy.\n")
			return fmt.Sprintf("Tasks will use the data in %s.\n%sAdopt it?", describe(rows[0]), replaced)
		},
		result: func(row *api.Volume) string {
			if row.InTrash() {
				return replacedResult(row)
			}
			return fmt.Sprintf("Volume %s on %s is adopted: its tasks use that data.", row.Id, row.NodeName)
		},
	}.command(&cobra.Command{
		Use: "adopt STACK/VOLUME", Short: "Use data that a node already has for a volume",
		Long: `Use a copy that already exists on a node as the volume's data. Tasks wait for
this if you have created the volume yourself under orch's name for it, such as
from a backup, or if several copies could be the right one. A copy that it
replaces goes to the trash. Other replicas keep their own copies, unless you
pass --only. A choice that would leave a service without a node is refused.

If you have moved a folder or an external volume by hand, --node says where it
is now. Shows what is adopted and asks for confirmation; without a terminal, it
needs --yes.`,
		Example: "  orch volume adopt shop/data\n  orch volume adopt shop//srv/data --node n2",
	})
}
