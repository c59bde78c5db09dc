package task_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"

	"orch/agent/task"
)

// TestHostFault has errors of Docker, containerd, runc and the kernel.
func TestHostFault(t *testing.T) {
	hosts := []string{
		`Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?`,
		`connection error: desc = "transport: Error while dialing: ` +
			`dial unix /run/containerd/containerd.sock: connect: connection refused": unavailable`,
		`failed to create task for container: ttrpc: closed: unknown`,
		`failed to create shim task: OCI runtime create failed: runc create failed: ` +
			`namespace {"time" ""} does not exist`,
		`write /var/lib/docker/tmp/GetImageBlob123: no space left on device`,
		`failed to register layer: Error processing tar file(exit status 1): write /x: no space left on device`,
		`Address already in use`,
		`systemd does not answer within 25s`,
		`driver failed programming external connectivity on endpoint x: ` +
			`Bind for 0.0.0.0:80 failed: port is already allocated`,
	}
	tasks := []string{
		`manifest for nginx:nope not found: manifest unknown`,
		`pull access denied for shop, repository does not exist or may require 'docker login'`,
		`OCI runtime create failed: runc create failed: unable to start container process: ` +
			`exec: "nope": executable file not found in $PATH: unknown`,
		`OCI runtime create failed: error mounting "/x" to rootfs at "/y": mkdir /y: read-only file system: unknown`,
		`invalid mount config for type "bind": bind source path does not exist: /srv/nope`,
		`exited with code 1`,
	}
	for i, text := range slices.Concat(hosts, tasks) {
		want := i < len(hosts)
		if got := task.IsHostFault(fmt.Errorf("cannot start task: %w", errors.New(text))); got != want {
			t.Errorf("%t: %s", got, text)
		}
	}
	for errno, host := range map[syscall.Errno]bool{
		syscall.ENOSPC: true, syscall.EMFILE: true, syscall.EAGAIN: true,
		syscall.ENOENT: false, syscall.EACCES: false,
	} {
		if got := task.IsHostFault(&os.PathError{Op: "open", Path: "/x", Err: errno}); got != host {
			t.Errorf("%t: %v", got, errno)
		}
	}
	if task.IsHostFault(nil) {
		t.Error("nil is a fault")
	}
}
