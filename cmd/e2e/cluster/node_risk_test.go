package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

const splitShop = `
common = dict(command = ["sleep", %q], update = rollout(monitor = "0s"))
db = service("db", mounts = [mount("data", "/data")], **common)
web = service("web", mounts = [mount("files", "/files")], depends_on = [started(db)],
    ports = [port(%d, publish = %d, protocol = "udp", host_ip = "127.0.0.1")],
    near = db if param("joined", default = False) else None, **common)
stack("shop", services = [db, web])
`

func TestTheFirstDeploymentSaysWhatASiteDependsOn(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.join("n2", "n1", f.token("n1", "worker"))
	f.up("n1", "n1", "n2")
	playbook := fmt.Sprintf(splitShop, f.word, e2e.FreePort(t), e2e.FreePort(t))
	e2e.Must(t, os.WriteFile(filepath.Join(f.dir, "shop.star"), []byte(playbook), 0o600))

	out := f.on("n1", "deploy", "shop.star")
	require.Contains(t, out, "volume shop/files is only there (no backup)")
	require.Contains(t, out, "needs n1 and n2")
	require.Contains(t, out, "`near = db`")
	require.NotContains(t, f.on("n1", "deploy", "shop.star"), "depend on")

	f.on("n1", strings.Fields(regexp.MustCompile("volume move [^`]*").FindString(out))...)
	f.on("n1", "deploy", "shop.star", "--set", "joined=true")
}
