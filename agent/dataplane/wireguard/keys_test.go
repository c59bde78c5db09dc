package wireguard

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// A new key is offered when the current one is old, and used once peers know it, even if the
// agent restarts in between.
func TestKeys(t *testing.T) {
	file := filepath.Join(t.TempDir(), "mesh.key")
	read := func() keys {
		t.Helper()
		k, err := readKeys(file)
		if err != nil {
			t.Fatal(err)
		}
		return k
	}
	k := read()
	first := k.used
	now := time.Now()
	if changed, err := k.renew(now.Add(keyLifetime / 2)); changed || err != nil || k.offered() != first {
		t.Errorf("renewed early: %t, %v", changed, err)
	}
	if changed, err := k.renew(now.Add(keyLifetime + time.Hour)); !changed || err != nil {
		t.Fatalf("not renewed: %v", err)
	}
	second := k.offered()
	if second == first || k.used != first {
		t.Errorf("the old key is offered, or the new one used")
	}
	k = read()
	if changed, err := k.renew(now.Add(2 * keyLifetime)); changed || err != nil ||
		k.offered() != second || k.used != first {
		t.Errorf("after a restart: %t, %v", changed, err)
	}
	for _, known := range []string{"", first.PublicKey().String(), "nonsense"} {
		if err := k.known(known); err != nil || k.used != first {
			t.Errorf("peers know %q: %v", known, err)
		}
	}
	if err := k.known(second.PublicKey().String()); err != nil || k.used != second {
		t.Errorf("the new key isn't used: %v", err)
	}
	if k = read(); k.used != second || k.offered() != second {
		t.Error("a restart restores the old key")
	}
	if err := os.WriteFile(file, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := readKeys(file); err == nil || !strings.Contains(err.Error(), "corrupt") {
		t.Errorf("a corrupt key: %v", err)
	}
}
