package together

import "testing"

// A release goes on without an absent node and names it, or is refused at once.
func TestReleasesWithAnAbsentNode(t *testing.T) {
	const needsDB = ` => error: nothing was changed: .* it needs db.1, but node "n2" `
	const lacksDB = ` => (?s)error: .*Release \d has succeeded, but service db is waiting for node "n2"`
	for name, script := range map[string][]string{
		"a global service": {
			"deploy shop global", "wait 2m", "down n2", "wait 2m",
			`orch service restart shop/monitor => (?s)reaches 2 of 3 nodes.*Converged.*monitor.*"n2" is down`,
			"deploy shop global tag=2", "wait 2m",
			`orch rollback shop => (?s)Converged.*monitor.*"n2" is down`,
			"orch status shop => degraded", "up n2", "wait 2m", "orch status shop => 3/3",
		},
		"a global service on a paused node": {
			"deploy shop global", "wait 2m", "orch node pause n2",
			`orch service restart shop/monitor => (?s)Converged.*monitor.*"n2" is paused`,
			"wait 20m", `orch status shop => "n2" is paused`, `orch doctor => (?s)monitor.*"n2" is paused`,
			"orch node pause n1", "orch node pause n3",
			"orch service restart shop/monitor => error: nothing was changed: .* is paused",
		},
		"a database whose node is down": {
			"deploy shop db global migrate", "wait 2m", "orch volume move shop/data n2", "down n2", "wait 2m",
			"orch service restart shop/db" + needsDB + "is down",
			"orch service restart shop/web" + needsDB + "is down",
			"orch secret rotate shop/password" + needsDB + "is down",
			"deploy shop db global migrate upgrade" + needsDB + "is down",
			"orch service scale shop/web=3" + needsDB + "is down",
			"orch service restart shop/monitor" + lacksDB,
			"orch service restart shop/monitor --timeout 90s => error: (?s).*did not converge within.*has succeeded",
		},
		"a database without Docker": {
			"deploy shop db global", "wait 2m", "orch volume move shop/data n2", "stop-docker n2", "wait 2m",
			"orch service restart shop/db" + needsDB + "can't use runtime",
			"orch service restart shop/monitor" + lacksDB,
		},
		"a rollback whose database is down": {
			"deploy shop db global", "wait 2m", "orch volume move shop/data n2", "deploy shop db global tag=2",
			"wait 3m", "down n2", "wait 2m",
			`orch rollback shop => (?s)error: .*The rollback has begun, but service web is waiting for node "n2"`,
			"orch rollout ls => shop/monitor .*succeeded",
			"up n2", "wait 3m", "orch rollout ls => shop/web .*succeeded",
		},
		"a rollback on a paused node": {
			"deploy shop db", "wait 2m", "orch volume move shop/data n2", "deploy shop db upgrade", "wait 3m",
			"orch node pause n2",
			`orch rollback shop => (?s)error: .*The rollback has begun, but service db is waiting for node "n2"`,
			`orch status shop => db +1/1`,
			"orch node activate n2", "wait 3m", "orch rollout ls => shop/db .*succeeded",
		},
		"a start on a paused node": {
			"deploy shop db", "wait 2m", "orch volume move shop/data n2", "orch stack stop shop", "orch node pause n2",
			`orch stack start shop => (?s)error: .*is paused.*service db is waiting for node "n2"`,
		},
		"more replicas with a constraint": {
			"deploy shop ssd", "wait 2m", "down n2", "wait 2m",
			`orch service scale shop/web=3 => error: nothing was changed: .*"n2" is down, and no other node fits`,
		},
		"more replicas": {
			"deploy shop db", "wait 2m", "orch volume move shop/data n2", "orch service scale shop/db=0",
			"down n2", "wait 2m",
			"orch service scale shop/db=1" + needsDB + "is down",
			"deploy shop db" + needsDB + "is down",
			"orch service scale shop/web=3 => Converged",
		},
		"more replicas during a reboot": {
			"deploy shop db", "wait 2m", "orch volume move shop/data n2", "down n2", "wait 20s",
			"orch service scale shop/web=3" + needsDB + "is down",
			"orch service scale shop/web=3 --timeout 10m & => release 2", "up n2", "wait 2m", "orch status shop => 3/3",
		},
		"a replica that the release doesn't change": {
			"deploy shop members", "wait 2m", "down n2", "wait 2m",
			`orch service restart shop/web => (?s)Converged.*member.*"n2" is down`,
			`orch service restart shop/member => error: nothing was changed: .*"n2" is down`,
		},
	} {
		t.Run(name, func(t *testing.T) { expectAll(t, script) })
	}
}

func TestADependencyThatAReleaseDropsIsNotBlamed(t *testing.T) {
	expectAll(t, []string{
		"deploy shop db", "down n1", "orch node drain n2",
		"deploy shop ssd tag=2 => (?s)error: .* node .n2. is drained.*`orch node activate n2`",
	})
}
