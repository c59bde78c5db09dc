package agent

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/agent/dataplane"
	"orch/agent/runtime/docker"
	"orch/agent/volume"
	"orch/agent/worker"
)

func TestFactsDontWaitForRestic(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	t.Setenv("DOCKER_HOST", "unix://"+bin+"/absent")
	require.NoError(t, unix.Mkfifo(bin+"/gate", 0o600))
	gate, err := os.OpenFile(bin+"/gate", os.O_RDWR, 0)
	require.NoError(t, err)
	defer gate.Close()
	script := "#!/bin/sh\nread version <" + bin + "/gate\necho restic $version compiled with go1.19.8\n"
	require.NoError(t, os.WriteFile(bin+"/restic", []byte(script), 0o755))
	logger := slog.New(slog.DiscardHandler)
	// RemoteDocker keeps the data plane away from this host's networks.
	a := &Agent{plane: dataplane.New(dataplane.Config{Dir: t.TempDir(), RemoteDocker: true, Logger: logger})}
	secrets, err := os.MkdirTemp("/dev/shm", "orch-test-") // the default one may be left from another user's run
	require.NoError(t, err)
	defer os.RemoveAll(secrets)
	a.docker, err = docker.New(docker.Config{Cluster: "c1", SecretsDir: secrets, Logger: logger})
	require.NoError(t, err)
	a.worker = worker.New(worker.Config{Cluster: "c1", Runtimes: []worker.Runtime{a.docker}, Logger: logger})
	a.volumes = volume.New(volume.Config{Logger: logger})

	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	runtimesKnown, resticKnown := make(chan struct{}), make(chan struct{})
	work.Go(func() { a.pollRestic(ctx, resticKnown) })
	work.Go(func() { a.pollRuntimes(ctx, runtimesKnown) })
	<-runtimesKnown
	<-a.factsChanged.C()
	require.NotEmpty(t, a.facts().Runtimes)
	require.Empty(t, a.facts().Restic)

	_, err = gate.WriteString("0.14.0\n")
	require.NoError(t, err)
	<-resticKnown
	<-a.factsChanged.C()
	require.Equal(t, "0.14.0", a.facts().Restic, "restic was still running, and hadn't timed out")
}

func TestADeletedBinaryIsMissing(t *testing.T) {
	self, err := executable()
	require.NoError(t, err)
	require.False(t, isMissing(self))
	require.False(t, isMissing(""))
	require.True(t, isMissing(t.TempDir()+"/orch"))
}

func TestCPUsAreCountedAgain(t *testing.T) {
	var all, one unix.CPUSet
	require.NoError(t, unix.SchedGetaffinity(os.Getpid(), &all))
	require.Equal(t, all.Count(), cpus())
	for i := 0; one.Count() == 0; i++ {
		if all.IsSet(i) {
			one.Set(i)
		}
	}
	require.NoError(t, unix.SchedSetaffinity(os.Getpid(), &one))
	defer func() { require.NoError(t, unix.SchedSetaffinity(os.Getpid(), &all)) }()
	require.Equal(t, 1, cpus())
}
