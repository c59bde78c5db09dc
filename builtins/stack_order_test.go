package builtins

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
	"orch/engine/spec"
)

func TestAServiceWithoutClientsStopsFirst(t *testing.T) {
	const stop, start = api.OrderStopFirst, api.OrderStartFirst
	for _, c := range []struct{ own, other, update, rollback string }{
		{"", "", stop, stop},
		{"replicas = 3", "", stop, stop},
		{"health = health.none()", "", stop, stop},
		{`update = rollout(monitor = "1s")`, "", stop, stop},
		{`update = rollout(order = "start-first-if-serving")`, "", stop, stop},
		{`rollback = rollout(order = "start-first")`, "", stop, start},
		{`update = rollout(order = "start-first")`, "", start, start},
		{`update = rollout(min_available = 1)`, "", start, start},
		{"ports = [80]", "", start, start},
		{`health = health.cmd(["true"])`, "", start, start},
		{"", "depends_on = [started(a)]", start, start},
		{"", `env = {"TO": a.host}`, start, start},
		{"", `env = {"DB_HOST": "a"}`, start, start},
		{"", `env = {"URL": "redis://me:pw@a/0"}`, start, start},
		{"", `env = {"URL": "postgres://a:pw@db/a"}`, stop, stop},
		{"", `command = ["--to", "a:80"]`, start, start},
		{"", `configs = [config("c", content = "proxy_pass http://a;")]`, start, start},
		{"", `env = {"QUEUE": "a", "URL": "http://a-2:80"}`, stop, stop},
		{`env = {"OWN": "a:80"}`, "", stop, stop},
		{"", `configs = [config("c", content = a.url(80))]`, start, start},
	} {
		text := `[stack("s", services = [a, service("b", image = "x", ` + c.other + `)]) ` +
			`for a in [service("a", image = "x", ` + c.own + `)]]`
		run := &Run{}
		evalWith(t, run, text)
		a := spec.Find(run.Spec.Services, "a")
		assert.Equal(t, []string{c.update, c.rollback}, []string{a.Update.Order, a.Rollback.Order}, text)
		assert.Equal(t, c.update == stop, a.Update.OverlapIfServing, text)
	}
}
