package usage

import (
	"os"
	"path/filepath"
	"strings"
)

// diskTraffic counts bytes that were read from and written to block devices.
type diskTraffic struct{ read, written uint64 }

func (t diskTraffic) plus(other diskTraffic) diskTraffic {
	return diskTraffic{t.read + other.read, t.written + other.written}
}

// minus doesn't fall below 0.
func (t diskTraffic) minus(other diskTraffic) diskTraffic {
	return diskTraffic{t.read - min(t.read, other.read), t.written - min(t.written, other.written)}
}

// disk returns the traffic by the number of its device, such as "259:0". With version 1, which doesn't know who wrote a
// page of the page cache, it fails.
func (g *group) disk(buf []byte) (map[string]diskTraffic, error) {
	text, err := g.read(buf, "io.stat", "", "")
	if err != nil {
		return nil, err
	}
	byDevice := map[string]diskTraffic{}
	var device string
	for word := range strings.FieldsSeq(string(text)) { // "259:0 rbytes=4096 wbytes=0 rios=1"
		name, value, isCounter := strings.Cut(word, "=")
		if !isCounter {
			device = word
			continue
		}
		traffic := byDevice[device]
		switch name {
		case "rbytes":
			traffic.read, _ = number([]byte(value))
		case "wbytes":
			traffic.written, _ = number([]byte(value))
		}
		byDevice[device] = traffic
	}
	return byDevice, nil
}

// deviceLayers has, for each block device, all devices that are built on it, directly or not. With LVM on RAID, a disk
// has the array and its logical volumes. Devices are given by their numbers.
type deviceLayers map[string]map[string]bool

// total returns the traffic of all devices. The kernel counts a request on each device that it passes through
// (blk_cgroup_bio_start in its block/blk-cgroup.c), but here it only counts on the first.
func (layers deviceLayers) total(byDevice map[string]diskTraffic) (sum diskTraffic) {
	for device := range byDevice {
		sum = sum.plus(layers.direct(device, byDevice))
	}
	return sum
}

// direct returns the traffic of a device without what it got from those above it. A disk may have both kinds, because
// its counters include all of its partitions. If an array has spread its traffic over several disks, the result for
// such a disk is too low.
func (layers deviceLayers) direct(device string, byDevice map[string]diskTraffic) diskTraffic {
	traffic := byDevice[device]
	for upper := range layers[device] {
		if _, isUsed := byDevice[upper]; isUsed {
			traffic = traffic.minus(layers.direct(upper, byDevice))
		}
	}
	return traffic
}

// deviceLayers reads how the host's block devices are built on each other. A device that is removed meanwhile is left
// out.
func (r *Reader) deviceLayers() deviceLayers {
	layers := deviceLayers{}
	devices, _ := os.ReadDir(r.block)
	for _, upper := range devices {
		for _, lower := range r.devicesBelow(upper.Name()) {
			if layers[lower] == nil {
				layers[lower] = map[string]bool{}
			}
			layers[lower][upper.Name()] = true
		}
	}
	return layers
}

// devicesBelow returns the devices that a device is built on, directly or not. A partition stands for its whole disk,
// as in io.stat.
func (r *Reader) devicesBelow(device string) (all []string) {
	links, _ := filepath.Glob(r.block + "/" + device + "/slaves/*")
	for _, link := range links {
		numberFile := link + "/dev"
		if _, err := os.Stat(link + "/partition"); err == nil {
			numberFile = link + "/../dev" // filepath.Join would remove the link instead of following it.
		}
		text, err := os.ReadFile(numberFile)
		if err != nil {
			continue
		}
		lower := strings.TrimSpace(string(text))
		all = append(all, lower)
		all = append(all, r.devicesBelow(lower)...)
	}
	return all
}
