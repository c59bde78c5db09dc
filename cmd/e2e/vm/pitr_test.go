package vm_test

import (
	"regexp"
	"testing"
)

const shop = `load("@orch//postgres.star", "postgres")
db = postgres("db", version = 17, image = "orch-vm/postgres:17", backup = backup("disk"), archive = True)
stack("shop", services = db.services)`

// TestPointInTime finds a deleted row with the pitr command, which orch delivers as an executable file.
func TestPointInTime(t *testing.T) {
	l := newLab(t)
	g := l.newGuest(t, 1, 2) // the health checks alone would keep one emulated CPU busy
	g.waitForBoot(t)
	g.upload(t, "postgres.tar", "/root")
	contains(t, g.run(t, "docker load -i /root/postgres.tar; mkdir /srv/backups; findmnt /run"), "noexec")
	l.write(t, "hosts.txt", g.addr+"\n")
	l.orch(t, bootstrap)
	l.orch(t, "backup target add disk /srv/backups --save-key disk.key")
	l.write(t, "shop.star", shop)
	l.orch(t, "deploy shop.star")
	until(t, "History 1: from", func() (string, error) { return l.tryOrch(t, "exec shop/db-archive pitr ls") })

	execIn := func(service string, words ...string) string {
		args := append([]string{"exec", service}, words...)
		return must(t)(l.command(t.Context(), nil, l.files+"/orch", args...))
	}
	execIn("shop/db", "psql", "-c", "CREATE TABLE orders AS SELECT 'first' AS name")
	now := execIn("shop/db", "psql", "-Atc", "SELECT clock_timestamp()")
	before := regexp.MustCompile(`(?m)^\d{4}-.*$`).FindString(now)
	execIn("shop/db", "psql", "-c", "DELETE FROM orders")
	execIn("shop/db-archive", "pitr", "copy", before)
	contains(t, execIn("shop/db-archive", "psql", "-c", "SELECT name FROM orders"), "first")
}
