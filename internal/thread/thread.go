// Package thread runs a function on a thread that it may move into other namespaces or cgroups.
package thread

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Run calls fn on a thread of its own, which ends with fn. Otherwise Go would run other goroutines wherever fn has
// moved the thread.
func Run(fn func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread ends with this goroutine
		if unix.Gettid() == os.Getpid() {
			// The main thread can't end. Keep it locked meanwhile, so that the next call gets another one.
			defer runtime.UnlockOSThread()
			done <- Run(fn)
			return
		}
		done <- fn()
	}()
	return <-done
}

// Join moves the calling thread, which must be from Run, into the namespace at a path such as /proc/7/ns/net.
func Join(namespace string) error {
	f, err := os.Open(namespace)
	if err != nil {
		return err
	}
	defer f.Close()
	// A thread can't enter a mount namespace while it shares its root and working folder with others; see setns(2).
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return err
	}
	return unix.Setns(int(f.Fd()), 0)
}
