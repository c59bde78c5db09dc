package copier

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/internal/testneed"
)

func TestMain(m *testing.M) {
	settleTime = 0 // awaitTick is enough where no write is in progress.
	farewellTimeout = time.Minute
	os.Exit(m.Run())
}

// pair is a source, a target and the target's memory.
type pair struct {
	t                      require.TestingT
	source, target, memory string
	wrap                   func(io.ReadWriteCloser) io.ReadWriteCloser // the source's end of the stream
	progress               func(Stats)
}

func newPair(t testing.TB) *pair { return newPairIn(t, tempDir(t)) }

func newPairIn(t require.TestingT, dir string) *pair {
	p := &pair{t: t, source: dir + "/source", target: dir + "/target", memory: dir + "/memory"}
	require.NoError(t, errors.Join(os.Mkdir(p.source, 0o755), os.Mkdir(p.target, 0o755)))
	return p
}

// tempDir may get read-only subfolders.
func tempDir(t testing.TB) string {
	dir := t.TempDir()
	t.Cleanup(func() { require.NoError(t, Clear(context.Background(), dir)) })
	return dir
}

// try runs a pass over a stream without a buffer, on which any cycle of waits is a deadlock.
func (p *pair) try(last bool) (stats Stats, sendErr, receiveErr error) {
	var a, b io.ReadWriteCloser
	a, b = net.Pipe()
	if p.wrap != nil {
		a = p.wrap(a)
	}
	return p.tryOver(a, b, last)
}

func (p *pair) tryOver(a, b io.ReadWriteCloser, last bool) (stats Stats, sendErr, receiveErr error) {
	defer a.Close()
	defer b.Close()
	sent := make(chan error)
	go func() { sent <- Send(context.Background(), a, p.source, SendOptions{Last: last}) }()
	opts := ReceiveOptions{Memory: p.memory, Progress: p.progress}
	stats, receiveErr = Receive(context.Background(), b, p.target, opts)
	return stats, <-sent, receiveErr
}

func (p *pair) pass(last bool) Stats {
	awaitTick()
	stats, sendErr, receiveErr := p.try(last)
	require.NoError(p.t, receiveErr)
	require.NoError(p.t, sendErr)
	return stats
}

func (p *pair) requireEqual() { require.Equal(p.t, describe(p.t, p.source), describe(p.t, p.target)) }

func write(t require.TestingT, path string, data []byte) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, data, 0o644))
}

func writeAt(t require.TestingT, path string, data []byte, offset int64) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o644)
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteAt(data, offset)
	require.NoError(t, err)
}

func noise(seed, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(b)
	return b
}

// describe returns a line for each entry of a tree. It shares no code with the copier.
func describe(t require.TestingT, top string) (lines []string) {
	first := map[uint64]string{}
	require.NoError(t, filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		st, rel := info.Sys().(*syscall.Stat_t), strings.TrimPrefix(path, top)
		if first[st.Ino] == "" {
			first[st.Ino] = rel
		}
		link, _ := os.Readlink(path)
		var content []byte
		if info.Mode().IsRegular() {
			if content, err = os.ReadFile(path); err != nil {
				return err
			}
		}
		xattrs, buf := map[string]string{}, make([]byte, 4096)
		n, _ := unix.Llistxattr(path, buf)
		for name := range strings.SplitSeq(string(buf[:max(n, 0)]), "\x00") {
			if n, err := unix.Lgetxattr(path, name, buf); err == nil {
				xattrs[name] = string(buf[:n])
			}
		}
		lines = append(lines, fmt.Sprintf("%q = %q %v %d:%d %d %v -> %q %d %.6x %q", rel, first[st.Ino], info.Mode(),
			st.Uid, st.Gid, st.Rdev, info.ModTime(), link, len(content), sha256.Sum256(content), xattrs))
		return nil
	}))
	return lines
}

func used(t require.TestingT, path string) int64 {
	var st unix.Stat_t
	require.NoError(t, unix.Stat(path, &st))
	return st.Blocks * 512
}

// needSkipping skips a test on a file system where no file is ever skipped.
func needSkipping(t *testing.T, dir string) {
	d, err := openTop(dir)
	require.NoError(t, err)
	defer d.close()
	testneed.Machine(t, "a temporary folder on ext4, XFS or Btrfs", stampChecker{}.isReliable(d.fd, inode{}))
}

// mount returns a new file system, or skips the test.
func mount(t *testing.T, kind, size string) string {
	testneed.Root(t)
	dir := t.TempDir()
	args := []string{"-t", kind, "-o", "size=" + size, kind, dir}
	if kind != "tmpfs" {
		image := t.TempDir() + "/image"
		testneed.Programs(t, "mkfs."+kind)
		require.NoError(t, exec.Command("sh", "-c", `truncate -s $1 $2 && mkfs.$0 -q $2`, kind, size, image).Run())
		args = []string{"-o", "loop", image, dir}
	}
	out, err := exec.Command("mount", args...).CombinedOutput()
	testneed.Machine(t, "a kernel that lets it mount "+kind+": "+string(out), err == nil)
	t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

// tap calls a function before each write, with the number of bytes so far.
type tap struct {
	io.ReadWriteCloser
	before func(written int, b []byte) error
	n      int
}

func (t *tap) Write(b []byte) (int, error) {
	if err := t.before(t.n, b); err != nil {
		return 0, err
	}
	t.n += len(b)
	return t.ReadWriteCloser.Write(b)
}

func (p *pair) tap(before func(written int, b []byte) error) {
	p.wrap = func(s io.ReadWriteCloser) io.ReadWriteCloser { return &tap{ReadWriteCloser: s, before: before} }
}
