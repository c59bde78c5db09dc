package sockets

import (
	"os"
	"runtime"

	"github.com/vishvananda/netns"
)

// InNamespace calls do on a thread in a task's network namespace. It returns os.ErrNotExist if the task has ended.
func InNamespace(path string, do func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // a thread that can't return to the host's namespace ends with the goroutine
		result <- callInNamespace(path, do)
	}()
	return <-result
}

// callInNamespace is InNamespace on a locked thread. It unlocks the thread once that has returned from the namespace.
func callInNamespace(path string, do func() error) error {
	host, err := netns.Get()
	if err != nil {
		return err
	}
	defer host.Close()
	task, err := netns.GetFromPath(path)
	if err != nil {
		return err
	}
	defer task.Close()
	if task.Equal(host) { // a process of the host has the task's pid now
		return os.ErrNotExist
	}
	if err := netns.Set(task); err != nil {
		return err
	}
	defer func() {
		if netns.Set(host) == nil {
			runtime.UnlockOSThread()
		}
	}()
	return do()
}
