package hosts

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

//orch:covers playbooks/lib/mariadb* engine/control/reconcile/passwords* agent/worker/reload.go

// Both clients log in all the time, from their first success on. Only web declares its dependency.
const busyMariaDB = `load("@orch//mariadb.star", "mariadb")
db = mariadb("db", "11.8", backup = backup("offsite"), password = secret("pw", from_file = "password"))
loop = """login() { MYSQL_PWD=$PASSWORD mariadb -h db -u app -e 'DO 1'; }
[ "$PASSWORD" != first ] || until login 2>/dev/null; do sleep 0.1; done
while :; do login && echo login-ok || echo login-failed; sleep 0.05; done"""
client = dict(image = "shop:2", mounts = [tmpfs("/var/lib/mysql")], env = {"PASSWORD": db.password.value})
web = service("web", entrypoint = ["sh", "-c", loop], depends_on = [db.ready], **client)
worker = service("worker", entrypoint = ["sh", "-c", loop], **client)
late = job("late", entrypoint = [param("late", default = "true")], depends_on = [ready(web)], **client)
stack("shop", services = db.services + [web, worker], jobs = [late])
`

func TestMariaDBChangesItsPasswordWithoutAFailedLogin(t *testing.T) {
	t.Parallel()
	r := newMariaDBHost(t, "shop")
	write := func(name, content string) string {
		path := filepath.Join(r.Dir, name)
		e2e.Must(t, os.WriteFile(path, []byte(content), 0o600))
		return path
	}
	login := func(password string) []string {
		return []string{"exec", "shop/web", "mariadb", "-hdb", "-uapp", "-p" + password, "-e", "DO 1"}
	}
	requireChange := func(from, to string) {
		t.Helper()
		isRefused := func() bool { return r.CommandFor(t.Context(), r.Hosts[0], login(from)...).Run() != nil }
		require.Eventually(t, isRefused, e2e.Awaited, time.Second)
		r.refuses("Access denied", login(from)...)
		r.orch(login(to)...)
	}
	serverStart := func() string { return r.orch("exec", r.db, "stat", "-c", "%y", "/tmp/orch-init.sql") }
	playbook := write("shop.star", busyMariaDB)
	write("password", "first")
	r.orch("deploy", playbook)
	started := serverStart()

	write("password", "deployed")
	r.orch("deploy", playbook)
	requireChange("first", "deployed")

	r.orch("secret", "rotate", "shop/pw", "--from", write("password", "rotated"))
	requireChange("deployed", "rotated")

	write("password", "failed")
	r.refuses("rolled back", "deploy", playbook, "--set", "late=false")
	requireChange("failed", "rotated")

	r.orch("rollback", "shop", "2", "--secrets", "--yes")
	requireChange("rotated", "deployed")

	r.backUp()
	r.orch("backup", "verify", r.data)
	require.Equal(t, started, serverStart())
	logs := r.orch("logs", "shop")
	succeeded, failed := strings.Count(logs, "login-ok"), strings.Count(logs, "login-failed")
	t.Logf("%d logins succeeded, and %d failed", succeeded, failed)
	require.Positive(t, succeeded)
	require.Zero(t, failed)
}
