package hosts

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/testhosts"
)

//orch:covers playbooks/lib/postgres* cmd/e2e/hosts/testdata/postgres*.sh

// One command brings a newer base image to three instances. The application keeps running, and loses no commit.
func TestPostgresRefresh(t *testing.T) {
	t.Parallel()
	p := newPostgresHosts(t, testhosts.Options{Docker: true})
	p.follow("PostgreSQL")
	path := filepath.Join(p.Dir, "shop.star")
	p.follow("Go from one instance to three")
	p.awaitCommits()
	before := p.acknowledged()
	p.orch("exec", "shop/web", "touch", "/tmp/kept")

	p.docker(p.Hosts[0], `printf 'FROM postgres:17\nENV PATCHED=yes\n' | docker build -t postgres:17 -`)
	p.orch("deploy", path, "--refresh", "db")
	for _, slot := range []string{"1", "2", "3"} {
		require.Equal(t, "yes", p.orch("exec", "shop/db."+slot, "printenv", "PATCHED"))
	}
	p.awaitCommits()
	p.orch("exec", "shop/web", "cat", "/tmp/kept")
	ids := append(before, p.acknowledged()...)
	require.Subset(t, strings.Fields(p.query("shop", "SELECT id FROM written")), ids)
	p.orch("plan", path)
}
