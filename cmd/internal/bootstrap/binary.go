package bootstrap

import (
	"bytes"
	"crypto/sha256"
	"debug/elf"
	"encoding/hex"
	"errors"
	"fmt"

	"orch/cmd/internal/version"
	"orch/internal/sizelimit"
)

// Go's names of the architectures that orch runs on.
const (
	archAMD64 = "amd64"
	archARM64 = "arm64"
)

// maxBinary is the maximum size in bytes of a binary to upload: several times that of orch with debug information.
const maxBinary = 512 << 20

var errDynamic = errors.New("not static")

// LoadBinary reads a Linux binary of orch and returns the architecture that it
// is for.
func LoadBinary(path string) (b *Binary, arch string, err error) {
	content, err := sizelimit.Limit{Max: maxBinary, Hint: sizelimit.Text.Hint}.ReadFile(path)
	if err != nil {
		return nil, "", err
	}
	e, err := elf.NewFile(bytes.NewReader(content))
	if err != nil {
		return nil, "", fmt.Errorf("%s is not a Linux binary: %w", path, err)
	}
	for _, p := range e.Progs {
		if p.Type == elf.PT_INTERP {
			return nil, "", fmt.Errorf("%s is %w, so it may not start on other hosts: "+
				"build it with CGO_ENABLED=0, as `make build` does", path, errDynamic)
		}
	}
	switch e.Machine {
	case elf.EM_X86_64:
		arch = archAMD64
	case elf.EM_AARCH64:
		arch = archARM64
	default:
		return nil, "", fmt.Errorf("%s is for %s; orch's hosts are amd64 or arm64", path, e.Machine)
	}
	sum := sha256.Sum256(content)
	return &Binary{
		Path: path, Sum: hex.EncodeToString(sum[:]), Size: int64(len(content)),
		CommandSet: commandSetOf(content), build: version.Of(content),
	}, arch, nil
}
