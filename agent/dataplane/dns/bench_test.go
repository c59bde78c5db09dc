package dns

import (
	"fmt"
	"testing"

	"orch/engine/api"
)

// BenchmarkLookup looks up the last of n services.
func BenchmarkLookup(b *testing.B) {
	for _, n := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint("services=", n), func(b *testing.B) {
			z := &api.Zone{Network: "s/a"}
			for i := range n {
				s := &api.NamedService{Name: fmt.Sprint("s", i), Stack: "stack", Virtual: "10.1.0.2"}
				z.Services = append(z.Services, s)
			}
			name := fmt.Sprint("s", n-1, ".stack")
			zones := []*zone{newZone(z)}
			for b.Loop() {
				if lookup(zones, &api.NameClient{Stack: "s"}, name) == nil {
					b.Fatal("not found")
				}
			}
		})
	}
}
