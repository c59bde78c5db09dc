package copier

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/internal/testneed"
)

func archiveOf(t *testing.T, headers ...tar.Header) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, h := range headers {
		h.Mode = 0o755
		require.NoError(t, w.WriteHeader(&h))
	}
	require.NoError(t, w.Close())
	return b.Bytes()
}

func TestNoPartOfAnArchiveCountsAsComplete(t *testing.T) {
	p := newPair(t)
	write(t, p.source+"/d/f", noise(1, 2*tarBlock))
	write(t, p.source+"/zeros", make([]byte, 3*tarBlock))
	writeAt(t, p.source+"/sparse", []byte("x"), 4*blockSize)
	var archive bytes.Buffer
	_, err := WriteTar(t.Context(), &archive, p.source, nil)
	require.NoError(t, err)
	for size := 0; size < archive.Len(); size += tarBlock / 2 {
		_, err := ReadTar(t.Context(), bytes.NewReader(archive.Bytes()[:size]), p.target, nil)
		require.ErrorIs(t, err, errTruncated, "%d of %d bytes", size, archive.Len())
	}
}

func TestBadArchivesAreRefused(t *testing.T) {
	outside := t.TempDir()
	write(t, outside+"/f", []byte("outside"))
	before := describe(t, outside)
	up := "../" + filepath.Base(outside)
	file := func(name string) tar.Header { return tar.Header{Name: name, Typeflag: tar.TypeReg} }
	link := func(kind byte, name, to string) tar.Header {
		return tar.Header{Name: name, Typeflag: kind, Linkname: to}
	}
	for _, c := range []struct {
		want    string
		archive []byte
	}{
		{"not inside the folder", archiveOf(t, file(up+"/f"))},
		{"not inside the folder", archiveOf(t, file(outside+"/f"))},
		{"not inside the folder", archiveOf(t, link(tar.TypeLink, "l", up+"/f"))},
		{`uses "l" as a folder`, archiveOf(t, link(tar.TypeSymlink, "l", outside), file("l/f"))},
		{"escapes", archiveOf(t, link(tar.TypeSymlink, "l", outside), link(tar.TypeLink, "h", "l/f"))},
		{"cannot link", archiveOf(t, link(tar.TypeLink, "l", "missing"))},
		{"both a folder and a file", archiveOf(t, file("d/f"), file("d"))},
		{"is not a folder", archiveOf(t, file("."))},
		{"unknown type", archiveOf(t, tar.Header{Name: "f", Typeflag: 'M'})},
		{"only as text", archiveOf(t, tar.Header{
			Name: "f", PAXRecords: map[string]string{"SCHILY.acl.access": "user::rw-\nuser:1:rw-\nmask::rw-\n"},
		})},
		{"no entries", archiveOf(t)},
		{"data after its end marker", append(archiveOf(t, file("a")), archiveOf(t, file("b"))...)},
		{"pipe it through `gzip -dc`", []byte("\x1f\x8b\x08\x00")},
		{"not a tar archive", noise(1, 4*tarBlock)},
	} {
		_, err := ReadTar(t.Context(), bytes.NewReader(c.archive), t.TempDir(), nil)
		require.ErrorContains(t, err, c.want)
	}
	require.Equal(t, before, describe(t, outside))
}

func TestAFileThatShrinksLeavesAValidArchive(t *testing.T) {
	p := newPair(t)
	write(t, p.source+"/f", noise(1, 2*chunkSize))
	var archive bytes.Buffer
	stats, err := WriteTar(t.Context(), &archive, p.source, func(s Stats) {
		if s.Done > 0 {
			require.NoError(t, os.Truncate(p.source+"/f", 1))
		}
	})
	require.NoError(t, err)
	require.EqualValues(t, 1, stats.Changed)
	_, err = ReadTar(t.Context(), &archive, p.target, nil)
	require.NoError(t, err)
}

func TestArchivesAreExchangedWithGNUTar(t *testing.T) {
	version, _ := exec.Command("tar", "--version").Output()
	testneed.Machine(t, "GNU tar", bytes.Contains(version, []byte("GNU tar")))
	p := newPair(t)
	sparse := "/" + strings.Repeat("long", 40) + "/sparse"
	write(t, p.source+sparse, []byte("start"))
	writeAt(t, p.source+sparse, []byte("middle"), 2<<20)
	write(t, p.source+"/plain", []byte("plain"))
	unix.Setxattr(p.source+"/plain", "user.a=b", []byte("\x00\xff\n"), 0)
	require.NoError(t, errors.Join(os.Truncate(p.source+sparse, 4<<20), os.Link(p.source+sparse, p.source+"/hard"),
		os.Symlink("plain", p.source+"/soft"), unix.Mkfifo(p.source+"/fifo", 0o600)))
	gnu := func(in []byte, args ...string) []byte {
		cmd := exec.Command("tar", append([]string{"--xattrs", "--numeric-owner", "-f-"}, args...)...)
		cmd.Stdin, cmd.Stderr = bytes.NewReader(in), t.Output()
		out, err := cmd.Output()
		require.NoError(t, err)
		return out
	}
	check := func() {
		p.requireEqual()
		require.Less(t, used(t, p.target+sparse), int64(1<<20))
		require.NoError(t, Clear(t.Context(), p.target))
	}

	var archive bytes.Buffer
	_, err := WriteTar(t.Context(), &archive, p.source, nil)
	require.NoError(t, err)
	require.Less(t, archive.Len(), 1<<20)
	gnu(archive.Bytes(), "-xp", "--delay-directory-restore", "-C", p.target)
	check()

	_, err = ReadTar(t.Context(), bytes.NewReader(gnu(nil, "-cS", "--posix", "-C", p.source, ".")), p.target, nil)
	require.NoError(t, err)
	check()
}
