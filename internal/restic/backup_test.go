package restic_test

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
	"orch/internal/restic/restictest"
)

func TestResticAloneRestoresABackup(t *testing.T) {
	r := local(t)
	dir, at := folder(t, someFiles), time.Date(2026, 3, 4, 5, 6, 7, 0, time.FixedZone("", 7200))
	s, err := r.Backup(t.Context(), dir, restic.BackupOptions{Host: "n1", Tags: []string{"run=7"}, Time: at})
	require.NoError(t, err)
	require.Equal(t, restic.Summary{ID: s.ID, Size: 11, Files: 3, Added: s.Added}, s)
	all, err := r.Snapshots(t.Context())
	require.NoError(t, err)
	require.Equal(t, []restic.Snapshot{
		{ID: s.ID, Time: at.UTC(), Host: "n1", Tags: []string{"run=7"}, Paths: []string{dir}},
	}, all)

	to := t.TempDir()
	cmd := exec.Command("restic", "--no-cache", "-r", r.URL, "restore", s.ID, "--target", to)
	cmd.Env = []string{"RESTIC_PASSWORD=" + password}
	require.NoError(t, cmd.Run())
	require.Equal(t, someFiles, filesIn(t, to))

	r.CacheDir = ""
	again, err := r.Backup(t.Context(), dir, restic.BackupOptions{Parent: s.ID})
	require.NoError(t, err)
	require.Equal(t, restic.Summary{ID: again.ID, Size: 11, Files: 3}, again)
	require.Len(t, again.ID, 64)
}

// It replaces restic with a script that records its calls.
func TestOneCallWithACleanEnvironment(t *testing.T) {
	restictest.Need(t)
	program, _ := exec.LookPath("restic")
	bin := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\necho \"$*\" >>%[1]s/calls\nenv >%[1]s/env\nexec %s \"$@\"\n", bin, program)
	require.NoError(t, os.WriteFile(filepath.Join(bin, "restic"), []byte(script), 0o755))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	for _, name := range []string{"RESTIC_PASSWORD_FILE", "AWS_PROFILE", "SSH_AUTH_SOCK", "NO_PROXY"} {
		t.Setenv(name, "inherited")
	}
	r := restic.Repository{URL: folder(t, emptyRepository(t)), Password: password, CacheDir: t.TempDir()}
	require.Equal(t, someFiles, restored(t, r, backUp(t, r, someFiles).ID))

	recorded := filesIn(t, bin)
	require.Equal(t, 2, strings.Count(recorded["calls"], "\n"), recorded["calls"])
	require.NotContains(t, recorded["calls"], password)
	require.Contains(t, recorded["env"], "NO_PROXY=inherited")
	require.Equal(t, 1, strings.Count(recorded["env"], "inherited"))
}

func TestUntrustedFolder(t *testing.T) {
	r, dir := local(t), folder(t, someFiles)
	s, err := r.Backup(t.Context(), dir, restic.BackupOptions{Untrusted: true})
	require.NoError(t, err)
	require.Equal(t, someFiles, restored(t, r, s.ID))
}

func TestEmptyMountPointOnAnSFTPServer(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	server := restictest.NewSFTP(t)
	r := restic.At(server.URL, restic.NewKey(), "volumes/shop/data", server.Access)
	_, err := r.Backup(t.Context(), folder(t, someFiles), restic.BackupOptions{})
	require.ErrorContains(t, err, "not the folder that was added as a target: mount its disk")
	require.Empty(t, filesIn(t, server.Dir))
}

func TestEmptyFolder(t *testing.T) {
	r := local(t)
	s := backUp(t, r, nil)
	require.Zero(t, s.Size+s.Files)
	require.Empty(t, restored(t, r, s.ID))
	own := map[string]string{".orch-empty": "the user's"}
	require.Equal(t, own, restored(t, r, backUp(t, r, own).ID))
}

func TestMissingParent(t *testing.T) {
	r := local(t)
	lost := backUp(t, r, someFiles).ID // the cache keeps it
	require.NoError(t, os.Remove(filepath.Join(r.URL, "snapshots", lost)))
	s, err := r.Backup(t.Context(), folder(t, someFiles), restic.BackupOptions{Parent: lost})
	require.NoError(t, err)
	require.True(t, s.ParentMissing)
}

func TestVanishedRepository(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	target := filepath.Join(t.TempDir(), "disk")
	r := restic.At(target, restic.NewKey(), "volumes/shop/data", restic.Access{})
	r.CacheDir = t.TempDir()
	dir, o := folder(t, someFiles), restic.BackupOptions{Parent: strings.Repeat("a", 64)}

	_, err := r.Backup(t.Context(), dir, restic.BackupOptions{})
	require.ErrorIs(t, err, restic.ErrNoFolder)
	require.NoDirExists(t, target)

	require.NoError(t, os.Mkdir(target, 0o700)) // a mount point without its disk
	_, err = r.Backup(t.Context(), dir, restic.BackupOptions{})
	require.ErrorContains(t, err, "not the folder that was added as a target: mount its disk")
	_, err = r.Snapshots(t.Context())
	require.ErrorIs(t, err, restic.ErrNoRepository)
	listed := r
	listed.HasBackups = true
	require.ErrorContains(t, listed.Reach(t.Context()), "mount its disk")
	require.Empty(t, filesIn(t, target))

	require.NoError(t, os.Mkdir(filepath.Join(target, restic.ProbePath), 0o700))
	fill(t, r.URL, map[string]string{"keys/" + o.Parent: "of a creation that was interrupted"})
	s, err := r.Backup(t.Context(), dir, o)
	require.NoError(t, err)
	require.True(t, s.ParentMissing)
}

func TestUnreadableFileLeavesNoSnapshot(t *testing.T) {
	r := local(t)
	dir := folder(t, someFiles)
	// Not even root can read a file whose path is longer than PATH_MAX.
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()
	require.NoError(t, root.MkdirAll(strings.Repeat(strings.Repeat("d", 250)+"/", 18), 0o755))
	_, err = r.Backup(t.Context(), dir, restic.BackupOptions{})
	require.ErrorContains(t, err, "could not read all files (restic: error for ")
	t.Log(err)
	requireSnapshots(t, r, 0)
}

func TestWrongPassword(t *testing.T) {
	r := local(t)
	r.Password = "another-password"
	_, err := r.Backup(t.Context(), folder(t, someFiles), restic.BackupOptions{})
	require.ErrorIs(t, err, restic.ErrWrongPassword)
	require.EqualError(t, err,
		"the repository was written with another recovery key (restic: wrong password or no key found)")
	require.Len(t, glob(r, "keys/*"), 1)
}

func TestMissingSnapshot(t *testing.T) {
	r := local(t)
	id := strings.Repeat("a", 64)
	require.ErrorIs(t, r.Restore(t.Context(), id, t.TempDir(), nil), restic.ErrNoSnapshot)
	require.ErrorIs(t, r.Dump(t.Context(), id, restic.DumpName, &bytes.Buffer{}), restic.ErrNoSnapshot)
	require.ErrorContains(t, r.Restore(t.Context(), "latest", t.TempDir(), nil), "invalid id")
	require.ErrorContains(t, r.Forget(t.Context(), []string{"--keep-last=1"}), "invalid id")
}

// The node's cache has the trees and the index, and must not hide their loss.
func TestDamage(t *testing.T) {
	for name, c := range map[string]struct {
		files  string
		damage func(path string) error
	}{
		"data changed": {"data", flip}, "data cut": {"data", cut}, "data lost": {"data", os.Remove},
		"tree changed": {"tree", flip}, "tree lost": {"tree", os.Remove}, "index lost": {"index", os.Remove},
	} {
		t.Run(name, func(t *testing.T) {
			r := local(t)
			s, err := r.BackupStream(t.Context(), restic.DumpName, writes(random(100_000)), restic.BackupOptions{})
			require.NoError(t, err)
			require.NoError(t, c.damage(fileOf(r, c.files)))
			err = r.Restore(t.Context(), s.ID, t.TempDir(), nil)
			t.Log(err)
			require.ErrorIs(t, err, restic.ErrDamaged)
			err = r.Dump(t.Context(), s.ID, restic.DumpName, &bytes.Buffer{})
			t.Log(err)
			require.ErrorIs(t, err, restic.ErrDamaged)
		})
	}
}

func TestOneFileFailsARestore(t *testing.T) {
	r := local(t)
	to := folder(t, map[string]string{"a/in the way": ""})
	defer os.Chmod(filepath.Join(to, "a"), 0o755) // restic gives it the mode of the file
	err := r.Restore(t.Context(), backUp(t, r, someFiles).ID, to, nil)
	require.ErrorContains(t, err, "error for /a: ")
	require.NotErrorIs(t, err, restic.ErrDamaged)
}

func TestForget(t *testing.T) {
	r := local(t)
	size := func() (n int) {
		for _, content := range filesIn(t, filepath.Join(r.URL, "data")) {
			n += len(content)
		}
		return n
	}
	large := func() string { return backUp(t, r, map[string]string{"large": string(random(100_000))}).ID }
	kept, first, second := backUp(t, r, someFiles).ID, large(), large()
	require.NoError(t, r.Forget(t.Context(), []string{strings.Repeat("a", 64), first}))
	require.Less(t, size(), 150_000)

	// As after a call that has ended before it pruned.
	require.NoError(t, os.Remove(filepath.Join(r.URL, "snapshots", second)))
	require.NoError(t, r.Forget(t.Context(), []string{second}))
	require.Less(t, size(), 50_000)
	require.Equal(t, someFiles, restored(t, r, kept))
}
