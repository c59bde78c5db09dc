package dns

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestNamesOfRolesAndOfSlotsThatAreNotReady(t *testing.T) {
	zones := []*zone{newZone(&api.Zone{Services: []*api.NamedService{
		{
			Name: "db", Stack: "shop", Virtual: "service", Roles: map[string]string{"primary": "role"},
			Tasks: []*api.NamedTask{{Slot: "1", Address: "task"}},
		},
		{Name: "primary", Stack: "db", Virtual: "impostor"},
	}})}
	for name, want := range map[string]string{
		"primary.db": "role", "primary.db.shop": "role", "standby.db": "none", "primary": "none",
		"1.db": "task", "1.db.shop": "task", "tasks.db": "",
	} {
		got := "none"
		if f := lookup(zones, &api.NameClient{Stack: "shop"}, name); f != nil {
			got = strings.Join(f.addresses, " ")
		}
		assert.Equal(t, want, got, name)
	}
}
