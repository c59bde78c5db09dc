package usage

import (
	"fmt"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/diskspace"
)

// Node returns what the whole host uses, without its tasks. dir is a folder of the file system to measure.
func (r *Reader) Node(dir string) (*api.NodeUsage, error) {
	cpu, err := r.proc.Stat()
	if err != nil {
		return nil, fmt.Errorf("cannot read the host's CPU time: %w", err)
	}
	memory, err := r.proc.Meminfo()
	if err == nil && (memory.MemTotalBytes == nil || memory.MemAvailableBytes == nil) {
		err = errMissing
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the host's memory: %w", err)
	}
	disk, err := diskspace.Of(dir)
	if err != nil {
		return nil, err
	}
	t := cpu.CPUTotal
	return &api.NodeUsage{
		Time:        timestamppb.Now(),
		CpuSeconds:  t.User + t.Nice + t.System + t.IRQ + t.SoftIRQ + t.Steal,
		Cpus:        uint32(len(cpu.CPU)),
		MemoryUsed:  *memory.MemTotalBytes - *memory.MemAvailableBytes,
		MemoryTotal: *memory.MemTotalBytes,
		DiskUsed:    disk.Used,
		DiskTotal:   disk.Used + disk.Free, // without what is reserved for root, like df's percentage
	}, nil
}

// MemoryPressure returns the share of the last ten seconds in which some process waited for memory, or nil if the
// kernel doesn't say. See Documentation/accounting/psi.rst in the kernel's source.
func (r *Reader) MemoryPressure() *float32 {
	stats, err := r.proc.PSIStatsForResource("memory")
	if err != nil || stats.Some == nil {
		return nil
	}
	return new(float32(stats.Some.Avg10 / 100))
}
