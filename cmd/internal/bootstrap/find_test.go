package bootstrap

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/version"
)

// program returns a Linux binary without code, as elf(5) describes it, that has the mark of a release.
func program(machine elf.Machine, segment elf.ProgType, release string) []byte {
	header := elf.Header64{
		Type: uint16(elf.ET_EXEC), Machine: uint16(machine), Version: 1, Phoff: 64, Phentsize: 56, Phnum: 1,
	}
	copy(header.Ident[:], elf.ELFMAG+"\x02\x01\x01")
	var b bytes.Buffer
	_ = binary.Write(&b, binary.LittleEndian, header)
	_ = binary.Write(&b, binary.LittleEndian, elf.Prog64{Type: uint32(segment)})
	fmt.Fprintf(&b, "%c%s%[1]c%[3]s%[1]c", 0, "orch release", release)
	return b.Bytes()
}

func TestInstallationBinary(t *testing.T) {
	type files = map[string][]byte
	amd, arm := program(elf.EM_X86_64, elf.PT_LOAD, "1.2.3"), program(elf.EM_AARCH64, elf.PT_LOAD, "1.2.3")
	dynamic, older := program(elf.EM_X86_64, elf.PT_INTERP, "1.2.3"), program(elf.EM_AARCH64, elf.PT_LOAD, "1.2.2")
	const self, beside, lib = "bin/orch", "bin/orch-linux-arm64", "lib/orch/orch-linux-arm64"
	const libAMD = "lib/orch/orch-linux-amd64"
	for name, c := range map[string]struct {
		os, commit, arch string
		files            files
		found, refusal   string
	}{
		"itself":     {"linux", "", "amd64", files{self: amd, libAMD: amd}, self, ""},
		"checkout":   {"linux", "", "arm64", files{self: amd, beside: arm}, beside, ""},
		"installed":  {"linux", "", "arm64", files{self: amd, lib: arm}, lib, ""},
		"on a Mac":   {"darwin", "", "amd64", files{self: nil, libAMD: amd}, libAMD, ""},
		"missing":    {"linux", "", "arm64", files{self: amd}, "", "there is no .*/" + beside + " or .*/" + lib},
		"older":      {"linux", "", "arm64", files{self: amd, lib: older}, "", "version 1.2.2, but this is orch 1.2.3"},
		"commit":     {"linux", "abcdef0", "arm64", files{self: amd, lib: arm}, "", `this is orch 1.2.3\+abcdef0`},
		"misnamed":   {"linux", "", "arm64", files{self: amd, lib: amd}, "", "is for amd64"},
		"no binary":  {"linux", "", "arm64", files{self: amd, lib: []byte("text")}, "", "is not a Linux binary"},
		"go install": {"linux", "", "amd64", files{self: dynamic}, "", "dynamically linked.*\n.*CGO_ENABLED=0"},
		"static too": {"linux", "", "amd64", files{self: dynamic, libAMD: amd}, libAMD, ""},
	} {
		t.Run(name, func(t *testing.T) {
			dir, err := filepath.EvalSymlinks(t.TempDir())
			require.NoError(t, err)
			for name, content := range c.files {
				require.NoError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), content, 0o755))
			}
			link := filepath.Join(t.TempDir(), "orch")
			require.NoError(t, os.Symlink(filepath.Join(dir, self), link))
			in := Installation{link, c.os, "amd64", version.Build{Release: "1.2.3", Commit: c.commit}}
			b, err := in.Binary(c.arch)
			if c.refusal == "" {
				require.NoError(t, err)
				require.Equal(t, filepath.Join(dir, c.found), b.Path)
				return
			}
			require.Error(t, err)
			require.Regexp(t, c.refusal, err.Error())
			_, fix := (&Options{Unavailable: map[string]error{c.arch: err}}).noBinary(c.arch)
			require.Contains(t, fix, "--binary-"+c.arch+"=PATH")
		})
	}
}
