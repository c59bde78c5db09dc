package logfile

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"orch/agent/task"
)

func writer(t testing.TB, path string) *Writer {
	w, err := OpenShared(path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return w
}

// whole makes each entry a line.
func whole(entry []byte, add func(task.Line) error) error {
	return add(task.Line{Text: bytes.Clone(entry)})
}

func read(t *testing.T, path string) (all []string) {
	t.Helper()
	r := Reader{Path: path, LogOptions: task.LogOptions{Tail: -1}, Parse: whole}
	if err := r.Read(t.Context(), func(l task.Line) error {
		all = append(all, string(l.Text))
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// Several writers, as of two processes, neither tear nor lose lines while they rotate the log.
func TestWriters(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	const writers, lines = 5, 50
	var work sync.WaitGroup
	for n := range writers {
		w := writer(t, path)
		w.maxSize = 10_000 // three files hold all lines, but only if none is rotated too early
		work.Go(func() {
			for i := range lines {
				if _, err := fmt.Fprintf(w, "%d %02d %s\n", n, i, strings.Repeat("x", 94)); err != nil {
					t.Error(err)
				}
			}
		})
	}
	work.Wait()
	next := make([]int, writers)
	for _, l := range read(t, path) {
		var n, i int
		if _, err := fmt.Sscanf(l, "%d %d ", &n, &i); err != nil || len(l) != 99 || next[n] != i {
			t.Fatalf("%q: %v, want line %v", l, err, next)
		}
		next[n]++
	}
	for n, i := range next {
		if i != lines {
			t.Errorf("writer %d: %d lines are there", n, i)
		}
	}
	if all, _ := filepath.Glob(path + "*"); len(all) != files {
		t.Errorf("files: %q", all)
	}
}

// What a killed writer has left of a line doesn't spoil the next one.
func TestTornLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	w := writer(t, path)
	fmt.Fprintln(w, "one")
	if err := os.WriteFile(path, []byte("one\ntw"), 0o600); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(w, "three")
	fmt.Fprintln(writer(t, path), "four")
	if got := fmt.Sprint(read(t, path)); got != "[one tw three four]" {
		t.Errorf("got %s", got)
	}
}

// With Follow, a reader waits for a log that doesn't exist yet, and goes from file to file until the log is complete.
func TestFollow(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	lines, growing := make(chan string, 1), make(chan bool)
	r := Reader{
		Path: path, Parse: whole, LogOptions: task.LogOptions{Follow: true, Tail: 1},
		Growing: func() bool { return <-growing },
	}
	ended := make(chan error)
	go func() {
		ended <- r.Read(t.Context(), func(l task.Line) error { lines <- string(l.Text); return nil })
	}()
	growing <- true // now it has found no log
	w := writer(t, path)
	w.maxSize = 10
	for i := range 5 {
		fmt.Fprintf(w, "line %d\n", i)
		for got := ""; got == ""; {
			select {
			case growing <- true:
			case got = <-lines:
				if got != fmt.Sprint("line ", i) {
					t.Errorf("%q is line %d", got, i)
				}
			}
		}
	}
	for {
		select {
		case growing <- false:
		case err := <-ended:
			if err != nil {
				t.Error(err)
			}
			return
		}
	}
}

func BenchmarkWrite(b *testing.B) {
	line := []byte(strings.Repeat("x", 99) + "\n")
	for name, open := range map[string]func(string) (*Writer, error){"alone": Open, "shared": OpenShared} {
		b.Run(name, func(b *testing.B) {
			w, err := open(filepath.Join(b.TempDir(), "log"))
			if err != nil {
				b.Fatal(err)
			}
			defer w.Close()
			for b.Loop() {
				if _, err := w.Write(line); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
