package backup

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/restic/restictest"
)

func TestARestoreKeepsHolesAndTheAttributesOfTheFolder(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	// user::rwx,user:1000:rwx,group::r-x,mask::rwx,other::---, as in Linux's posix_acl_xattr.h
	const acl = "\x02\x00\x00\x00" + "\x01\x00\x07\x00\xff\xff\xff\xff" + "\x02\x00\x07\x00\xe8\x03\x00\x00" +
		"\x04\x00\x05\x00\xff\xff\xff\xff" + "\x10\x00\x07\x00\xff\xff\xff\xff" + "\x20\x00\x00\x00\xff\xff\xff\xff"
	xattrs := map[string]string{
		"system.posix_acl_access": acl, "system.posix_acl_default": acl, "user.\xe9": "\x00\xff",
	}
	for name, value := range xattrs {
		h.check(unix.Setxattr(h.data, name, []byte(value), 0))
	}
	file := filepath.Join(h.data, "file")
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	h.check(err)
	_, err = f.WriteAt([]byte("middle"), 8<<20+5)
	h.check(err)
	h.check(f.Truncate(16<<20 + 1))
	h.check(f.Close())
	h.check(unix.Chmod(file, 0o4555))
	var before, after unix.Stat_t
	h.check(unix.Stat(file, &before))
	want, _ := os.ReadFile(file)

	b := h.backUp(&api.BackupSpec{Consistency: api.ConsistencyPause})
	assert.InDelta(t, 1<<20, b.Allocated, 1<<20-1)
	o := h.reading(api.RunRestore, b, "")
	folder := h.expect(o, 1)
	h.check(setRoot(folder, b.Root)) // as an attempt that was interrupted at its end
	h.succeeds(o)

	xattr := func(path, name string) string {
		value := make([]byte, 100)
		n, _ := unix.Getxattr(path, name, value)
		return string(value[:max(n, 0)])
	}
	for name, value := range xattrs {
		assert.Equal(t, value, xattr(folder, name), name)
	}
	file = filepath.Join(folder, "file")
	assert.Empty(t, xattr(file, "system.posix_acl_access"), "the file is older than the default ACL")
	h.check(unix.Stat(file, &after))
	assert.Less(t, after.Blocks*512, int64(4<<20))
	assert.Equal(t, []any{before.Mode, before.Mtim}, []any{after.Mode, after.Mtim})
	got, _ := os.ReadFile(file)
	assert.True(t, string(want) == string(got))
}
