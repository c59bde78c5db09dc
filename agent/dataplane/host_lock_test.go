package dataplane

import (
	"strings"
	"testing"
)

// The second node of a cluster on one host leaves the networks to the first, until that ends.
func TestAlone(t *testing.T) {
	cluster := strings.ToLower(t.Name())
	first, err := lockHost(cluster)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lockHost(cluster); err == nil || err.Error() != "another node of this cluster runs on the same host" {
		t.Errorf("the second node: %v", err)
	}
	other, err := lockHost(cluster + "2")
	if err != nil {
		t.Errorf("a node of another cluster: %v", err)
	}
	other.Close()
	first.Close()
	next, err := lockHost(cluster)
	if err != nil {
		t.Fatalf("the next node: %v", err)
	}
	next.Close()
}
