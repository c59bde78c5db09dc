package compose_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/playbooks/compose"
)

func TestAFixedAddressGetsANote(t *testing.T) {
	const others = "}\n  db: {image: x, networks: {default: {ipv4_address: 10.5.0.2}}}"
	for _, key := range []string{
		`extra_hosts: ["old:10.5.0.2"]`, `extra_hosts: {old: "${DB}"}`, `dns: 10.5.0.2`, `command: ping 10.5.0.2`,
		`entrypoint: [ping, "${DB}"]`, `healthcheck: {test: ping 10.5.0.2}`,
	} {
		p := forRun(t, "services:\n  app: {image: x, "+key+others, map[string]string{"DB": "10.5.0.2"},
			compose.Target{})
		assert.Contains(t, notesOf(p), "has the fixed address 10.5.0.2 of db", key)
		assert.NotContains(t, notesOf(p), "to do", "`orch lint` has to keep accepting the file")
	}
}
