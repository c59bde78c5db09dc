package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"path"
	"strings"

	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
)

// The containers of a task with sidecars share a network, so they reach each other at 127.0.0.1. One more container
// keeps it, from the task's own image, with a program that only waits. Any other would take the network along when it
// ends.

// joinHolder lets a container use the network of the task's holder, to which the host name, ports and settings of the
// network belong.
func (r *Runtime) joinHolder(q *request, t *task.Task) {
	if t.Network == "" {
		return
	}
	q.net = nil
	q.more = nil
	q.config.Hostname = ""
	q.config.ExposedPorts = nil
	q.host.DNS = nil
	q.host.DNSSearch = nil
	q.host.PortBindings = nil
	q.host.ExtraHosts = nil
	q.host.NetworkMode = container.NetworkMode("container:" + containerName(r.cfg.Cluster, t.Network))
	q.host.Sysctls = maps.Clone(q.host.Sysctls)
	maps.DeleteFunc(q.host.Sysctls, func(name, _ string) bool { return strings.HasPrefix(name, "net.") })
}

// installHoldProgram copies its program into a holder's created container.
func (r *Runtime) installHoldProgram(ctx context.Context, t *task.Task, id string) error {
	if len(t.Spec.Entrypoint) != 1 || t.Spec.Entrypoint[0] != task.HoldPath {
		return nil
	}
	info, err := r.docker().ImageInspect(ctx, t.Spec.Image)
	if err != nil {
		return err
	}
	program, err := holdProgram(info.Architecture)
	if err != nil {
		return err
	}
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	header := &tar.Header{Name: path.Base(task.HoldPath), Mode: 0o555, Size: int64(len(program))}
	if err := w.WriteHeader(header); err != nil {
		return err
	}
	if _, err := w.Write(program); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	return r.docker().CopyToContainer(ctx, id, path.Dir(task.HoldPath), &b, container.CopyToContainerOptions{})
}

// holdCode is machine code that waits for ever, by architecture, with the number that ELF has for that.
var holdCode = map[string]struct {
	machine uint16
	code    []byte
}{
	"amd64": {62, []byte{
		0xb8, 0x22, 0, 0, 0, // mov eax, 34 (pause)
		0x0f, 0x05, //          syscall
		0xeb, 0xf7, //          jmp to the start
	}},
	"arm64": {183, []byte{
		0x00, 0x00, 0x80, 0xd2, // mov x0, 0: no descriptors,
		0x01, 0x00, 0x80, 0xd2, // mov x1, 0
		0x02, 0x00, 0x80, 0xd2, // mov x2, 0: no end,
		0x03, 0x00, 0x80, 0xd2, // mov x3, 0: and the same signals
		0x28, 0x09, 0x80, 0xd2, // mov x8, 73 (ppoll)
		0x01, 0x00, 0x00, 0xd4, // svc 0
		0xfa, 0xff, 0xff, 0x17, // b to the start
	}},
}

// holdProgram returns an executable for any Linux image of an architecture. It needs 130 bytes, and no libraries.
func holdProgram(architecture string) ([]byte, error) {
	hold, known := holdCode[architecture]
	if !known {
		return nil, fmt.Errorf("sidecars work with images for amd64 and arm64, not for %q", architecture)
	}
	const (
		address           = 0x10000 // where the file is loaded
		alignment         = 0x10000 // the largest page size of arm64
		fileHeaderSize    = 64
		programHeaderSize = 56
		headersSize       = fileHeaderSize + programHeaderSize
	)
	size := uint64(headersSize + len(hold.code))
	var b bytes.Buffer
	// The names of the fields are those of elf(5).
	for _, field := range []any{
		[]byte("\x7fELF\x02\x01\x01\x00"), make([]byte, 8), // e_ident: 64 bits, little endian
		uint16(2),                     // e_type: an executable
		hold.machine,                  // e_machine
		uint32(1),                     // e_version
		uint64(address + headersSize), // e_entry: the code follows the headers
		uint64(fileHeaderSize),        // e_phoff
		uint64(0),                     // e_shoff: there are no sections
		uint32(0),                     // e_flags
		uint16(fileHeaderSize),        // e_ehsize
		uint16(programHeaderSize),     // e_phentsize
		uint16(1),                     // e_phnum
		[3]uint16{},                   // e_shentsize, e_shnum and e_shstrndx

		// The only program header loads the whole file.
		uint32(1),         // p_type: PT_LOAD
		uint32(5),         // p_flags: readable and executable
		uint64(0),         // p_offset
		uint64(address),   // p_vaddr
		uint64(address),   // p_paddr
		size,              // p_filesz
		size,              // p_memsz
		uint64(alignment), // p_align

		hold.code,
	} {
		if err := binary.Write(&b, binary.LittleEndian, field); err != nil {
			return nil, err
		}
	}
	return b.Bytes(), nil
}
