package build

import (
	"archive/tar"
	"debug/elf"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"orch/internal/imagearchive"
)

// machines has the programs that each architecture runs, its own first.
var machines = map[string][]elf.Machine{
	"386": {elf.EM_386}, "amd64": {elf.EM_X86_64, elf.EM_386},
	"arm": {elf.EM_ARM}, "arm64": {elf.EM_AARCH64, elf.EM_ARM},
	"loong64": {elf.EM_LOONGARCH}, "ppc64le": {elf.EM_PPC64}, "riscv64": {elf.EM_RISCV}, "s390x": {elf.EM_S390},
}

// checkPrograms returns an error if an image's programs aren't for its platform. BuildKit labels an image with the
// platform that was asked for, whatever is in it. Some foreign programs are normal, as in npm packages, so it only
// objects if all are, or if the entrypoint is one. Finding the entrypoint may mean reading all layers, so that is only
// done if isCrossBuilt, that is, if this machine has another architecture than the image.
func checkPrograms(image *imagearchive.Image, isCrossBuilt bool) error {
	search := &programSearch{platform: image.Platform}
	if isCrossBuilt {
		search.entrypoints = startPaths(image.JSON)
	}
	if err := eachFile(image, search.visit); err != nil {
		return err
	}
	if search.foreignEntrypoint != nil {
		return search.foreignEntrypoint // other programs don't help if the container can't start
	}
	if search.hasNative {
		return nil
	}
	return search.firstForeign // nil for an image without programs
}

// A programSearch looks through an image until it has seen both a native program and the one that the image starts.
type programSearch struct {
	platform    string
	entrypoints []string // where the program that the image starts may be; emptied once it is found

	hasNative         bool
	firstForeign      error
	foreignEntrypoint error
}

// visit records a file, and reports whether the search has to go on.
func (s *programSearch) visit(name string, machine elf.Machine) bool {
	isEntrypoint := slices.Contains(s.entrypoints, name)
	if isEntrypoint {
		s.entrypoints = nil // this file hides those of the same name in lower layers
	}
	native, isKnownPlatform := machines[architecture(s.platform)]
	if !isKnownPlatform || slices.Contains(native, machine) {
		s.hasNative = true
	} else if arch := architectureOf(machine); arch != "" {
		if isEntrypoint {
			s.foreignEntrypoint = s.mismatch(name, arch)
			return false
		}
		if s.firstForeign == nil {
			s.firstForeign = s.mismatch(name, arch)
		}
	}
	return !s.hasNative || len(s.entrypoints) > 0
}

func (s *programSearch) mismatch(program, arch string) error {
	return fmt.Errorf("the image is labelled %s, but its program %s is for %s: use a base image and "+
		"programs for %[1]s in the Dockerfile's last stage, or pass platforms = [%[3]q] to build(), which "+
		"keeps its tasks off other nodes", s.platform, program, arch)
}

// architectureOf returns "" for a file that isn't a program, or is one for an unknown machine.
func architectureOf(machine elf.Machine) string {
	for arch, runs := range machines {
		if runs[0] == machine {
			return arch
		}
	}
	return ""
}

// startPaths returns where the program that an image starts may be.
func startPaths(config []byte) (paths []string) {
	var image struct{ Config v1.ImageConfig }
	_ = json.Unmarshal(config, &image) // then it starts nothing
	switch words := append(image.Config.Entrypoint, image.Config.Cmd...); {
	case len(words) == 0:
		return nil
	case path.IsAbs(words[0]):
		return []string{path.Clean(words[0])}
	case strings.Contains(words[0], "/"):
		return []string{path.Join("/", image.Config.WorkingDir, words[0])}
	default:
		for _, variable := range image.Config.Env {
			if folders, ok := strings.CutPrefix(variable, "PATH="); ok {
				for folder := range strings.SplitSeq(folders, ":") {
					paths = append(paths, path.Join(folder, words[0]))
				}
			}
		}
	}
	return paths
}

// eachFile visits the files of an image, from the top layer down, until visit returns false. Only programs have a
// machine.
func eachFile(image *imagearchive.Image, visit func(name string, machine elf.Machine) bool) error {
	for n := range slices.Backward(image.DiffIDs) {
		layer, err := image.OpenLayer(n)
		if err != nil {
			return err
		}
		files := tar.NewReader(layer)
		h, err := files.Next()
		for err == nil && visit(path.Join("/", h.Name), machineOf(h, files)) {
			h, err = files.Next()
		}
		_ = layer.Close() // it was only read
		if err == nil {
			break // visit has seen enough
		} else if err != io.EOF {
			return fmt.Errorf("cannot read layer %d of the image: %w", n+1, err)
		}
	}
	return nil
}

// machineOf reads e_machine from the header of an executable file: see elf(5).
func machineOf(h *tar.Header, content io.Reader) elf.Machine {
	if h.Mode&0o111 == 0 {
		return elf.EM_NONE
	}
	const machineOffset = 18 // the field has two bytes
	var head [machineOffset + 2]byte
	switch _, err := io.ReadFull(content, head[:]); {
	case err != nil || string(head[:4]) != elf.ELFMAG:
		return elf.EM_NONE
	case elf.Data(head[elf.EI_DATA]) == elf.ELFDATA2MSB:
		return elf.Machine(binary.BigEndian.Uint16(head[machineOffset:]))
	}
	return elf.Machine(binary.LittleEndian.Uint16(head[machineOffset:]))
}
