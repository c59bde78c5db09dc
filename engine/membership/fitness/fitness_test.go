package fitness

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// An engine that failed is fit again only after a while without a failure.
func TestRecord(t *testing.T) {
	var r Record
	now := time.Unix(1000, 0)
	if why := r.Why(now); why != "" {
		t.Errorf("a new one: %q", why)
	}
	r.Add(now, errors.New("the disk is full"))
	for _, after := range []time.Duration{0, time.Second, recoverAfter - 1} {
		r.Add(now.Add(after), nil)
		if why := r.Why(now.Add(after)); why != "the disk is full" {
			t.Errorf("after %s: %q", after, why)
		}
	}
	again := now.Add(recoverAfter - 1)
	r.Add(again, errors.New("no descriptors"))
	if why := r.Why(now.Add(recoverAfter)); why != "no descriptors" {
		t.Errorf("it failed again: %q", why)
	}
	if why := r.Why(again.Add(recoverAfter)); why != "" {
		t.Errorf("it is well: %q", why)
	}
}

func TestClocks(t *testing.T) {
	type offsets map[string]time.Duration
	for _, c := range []struct {
		name  string
		ahead offsets
		wrong string
	}{
		{"alone", offsets{"a": 0}, ""},
		{"all agree", offsets{"a": 0, "b": 900 * time.Millisecond, "c": -time.Second}, ""},
		{"one follower", offsets{"a": 0, "b": 3 * time.Second, "c": 0}, "b"},
		{"the leader", offsets{"a": 0, "b": 3 * time.Second, "c": 3100 * time.Millisecond}, "a"},
		{"the leader, behind", offsets{"a": 0, "b": -time.Minute, "c": -time.Minute}, "a"},
		{"one of two", offsets{"a": 0, "b": 3 * time.Second}, "b"},
		{"half of four", offsets{"a": 0, "b": 0, "c": 3 * time.Second, "d": 3 * time.Second}, "c d"},
		{"half of four, behind", offsets{"a": 0, "b": 0, "c": -3 * time.Second, "d": -3 * time.Second}, "c d"},
		{"two of five", offsets{"a": 0, "b": 0, "c": time.Hour, "d": -time.Hour, "e": 0}, "c d"},
	} {
		wrong := Clocks(c.ahead)
		if got := strings.Join(slices.Sorted(maps.Keys(wrong)), " "); got != c.wrong {
			t.Errorf("%s: %q are wrong, want %q", c.name, got, c.wrong)
		}
	}
	late := Clocks(offsets{"a": 0, "b": -90 * time.Second})["b"]
	if !strings.Contains(late.Error(), "1m30s behind") {
		t.Error(late)
	}
}

func TestLacks(t *testing.T) {
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{errors.New("the child said nothing"), false},
		{&os.SyscallError{Syscall: "pipe2", Err: syscall.EMFILE}, true},
		{fmt.Errorf("cannot start: %w", &os.PathError{Op: "fork/exec", Err: syscall.EAGAIN}), true},
		{&os.PathError{Op: "open", Err: syscall.ENOENT}, false},
	} {
		if got := IsHostError(c.err); got != c.want {
			t.Errorf("Lacks(%v) = %t", c.err, got)
		}
	}
}

func TestAhead(t *testing.T) {
	at := func(s int) time.Time { return time.Unix(int64(1000+s), 0) }
	for _, c := range []struct{ sent, other, received, want int }{
		{0, 0, 0, 0}, {0, 1, 2, 0}, {0, 5, 2, -3}, {3, 0, 8, 3},
	} {
		if got := Ahead(at(c.sent), at(c.other), at(c.received)); got != time.Duration(c.want)*time.Second {
			t.Errorf("asked from %ds to %ds for %ds: %s, want %ds", c.sent, c.received, c.other, got, c.want)
		}
	}
}

// TestHost runs itself as a process with a low limit of open files.
func TestHost(t *testing.T) {
	if os.Getenv("ORCH_FEW_FILES") != "" {
		var few syscall.Rlimit
		if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &few); err != nil {
			t.Fatal(err)
		}
		few.Cur = 16
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &few); err != nil {
			t.Fatal(err)
		}
		if err := Host("."); err == nil || !strings.Contains(err.Error(), "no file descriptors left") {
			t.Errorf("with 16 descriptors: %v", err)
		}
		return
	}
	if err := Host(t.TempDir()); err != nil {
		t.Error(err)
	}
	if err := Host("/proc"); err == nil {
		t.Error("an engine can't have its data in /proc")
	}
	few := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestHost$")
	few.Env = append(os.Environ(), "ORCH_FEW_FILES=1")
	if out, err := few.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
