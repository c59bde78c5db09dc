package local

import (
	"io"
	"os"
	"os/user"
	"testing"
)

func TestADaemonHasAHomeFolder(t *testing.T) {
	want := "/"
	if u, err := user.Current(); err == nil {
		want = u.HomeDir
	}
	for given, want := range map[string]string{"": want, "/elsewhere": "/elsewhere"} {
		t.Setenv("HOME", given)
		d, err := OpenDaemon(t.TempDir(), io.Discard, true)
		if err != nil {
			t.Fatal(err)
		}
		d.Close()
		if got := os.Getenv("HOME"); got != want {
			t.Errorf("with HOME=%q it is %q, want %q", given, got, want)
		}
	}
}
