package eval

import (
	"os/exec"
	"runtime"
	"syscall"
)

// limitMemory limits the memory of this process. RLIMIT_DATA counts private
// writable memory, such as Go's heap; RLIMIT_AS would also count the address space
// that Go reserves, and prevent it from starting.
func limitMemory(bytes uint64) error {
	if raceEnabled {
		return nil // the race detector's shadow memory is far larger
	}
	limit := syscall.Rlimit{Cur: bytes, Max: bytes}
	if err := syscall.Setrlimit(syscall.RLIMIT_DATA, &limit); err != nil {
		return err
	}
	if err := syscall.Getrlimit(syscall.RLIMIT_DATA, &limit); err != nil || limit.Cur != bytes {
		go watchMemory(bytes) // qemu-user accepts the limit and ignores it
	}
	return nil
}

// start starts a child that ends with its parent. For the kernel, the parent is the
// thread that forked (golang/go#27505), and the Go runtime may end a thread at any
// time. So the thread is reserved until done is called, after the child has ended.
func start(cmd *exec.Cmd) (done func(), err error) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			<-ended
		}
	}()
	if err := <-started; err != nil {
		return func() {}, err
	}
	return func() { close(ended) }, nil
}
