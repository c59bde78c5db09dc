package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"orch/cmd/internal/version"
)

// Installation is the orch that runs a command.
type Installation struct {
	Path     string // of its binary; it may be a symbolic link
	OS, Arch string // as Go names them
	Build    version.Build
}

// Binary returns the same build of orch for Linux hosts of an architecture. That is the program itself if it fits, or
// else orch-linux-ARCH in its folder, as in a checkout, or in ../lib/orch, as in archives, packages and after `make
// install`. The second line of an error says what to do.
func (in Installation) Binary(arch string) (*Binary, error) {
	self, err := filepath.EvalSymlinks(in.Path)
	if err != nil {
		return nil, fmt.Errorf("cannot find this program: %w\n  pass a binary as --binary-%s=PATH", err, arch)
	}
	name, dir := "orch-linux-"+arch, filepath.Dir(self)
	paths := []string{filepath.Join(dir, name), filepath.Join(dir, "..", "lib", "orch", name)}
	if in.OS == "linux" && in.Arch == arch {
		paths = append([]string{self}, paths...)
	}
	fix := fmt.Sprintf("install orch from an archive, a package or with `make install`, "+
		"or pass a binary as --binary-%s=PATH", arch)
	var refused error
	for _, path := range paths {
		b, err := in.load(path, arch)
		switch {
		case err == nil:
			return b, nil
		case errors.Is(err, fs.ErrNotExist):
			continue
		case errors.Is(err, errDynamic) && path == self:
			refused = fmt.Errorf("%s is dynamically linked, so it may not start on other hosts\n  "+
				"build it again with `CGO_ENABLED=0 go install ./cmd/orch`, or %s", self, fix)
		case refused == nil:
			refused = fmt.Errorf("%w\n  %s", err, fix)
		}
	}
	if refused != nil {
		return nil, refused
	}
	return nil, fmt.Errorf("there is no %s\n  %s", strings.Join(paths, " or "), fix)
}

// load reads a binary that must be of this build and for an architecture.
func (in Installation) load(path, arch string) (*Binary, error) {
	b, actual, err := LoadBinary(path)
	switch {
	case err != nil:
		return nil, err
	case actual != arch:
		return nil, fmt.Errorf("%s is for %s", path, actual)
	case b.build != in.Build:
		return nil, fmt.Errorf("%s has version %s, but this is orch %s",
			path, cmp.Or(b.build.String(), "unknown"), in.Build)
	}
	return b, nil
}

// noBinary returns why there is no binary for hosts of an architecture, and what to do about it.
func (o *Options) noBinary(arch string) (text, fix string) {
	text = "its architecture is " + arch
	if arch != archAMD64 && arch != archARM64 {
		return text, "orch runs on amd64 and arm64"
	}
	if err := o.Unavailable[arch]; err != nil {
		why, fix, _ := strings.Cut(err.Error(), "\n  ")
		return text + ", and " + why, fix
	}
	return text, fmt.Sprintf("pass a binary as --binary-%s=PATH", arch)
}
