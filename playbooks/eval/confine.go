package eval

import (
	"os"
	"runtime/metrics"
	"syscall"
	"time"
)

// watchMemory ends this process once it has more than a number of bytes, as the Go runtime does when the kernel refuses
// more. The runtime counts an allocation before it fills it, so this also interrupts a single step of Starlark.
func watchMemory(bytes uint64) {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	for range time.Tick(10 * time.Millisecond) {
		metrics.Read(sample)
		if sample[0].Value.Uint64()-sample[1].Value.Uint64() > bytes {
			// The parent reads descriptor 2, which isn't os.Stderr in a child of Bounded.
			_, _ = syscall.Write(syscall.Stderr, []byte("fatal error: out of memory\n"))
			os.Exit(2)
		}
	}
}

// watchParent ends this process once parent has ended. An orphan is adopted by process 1, which may have happened
// before the caller asked for its parent.
func watchParent(parent int) {
	for range time.Tick(100 * time.Millisecond) {
		if now := os.Getppid(); now != parent || now == 1 {
			os.Exit(1)
		}
	}
}
