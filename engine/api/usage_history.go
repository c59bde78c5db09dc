package api

import (
	"errors"
	"fmt"
	"time"
)

const (
	// HistoryInterval is the time that one point covers in a node's history.
	HistoryInterval = 5 * time.Minute
	// HistoryKept is how long a node keeps its history.
	HistoryKept = 30 * 24 * time.Hour
	// MaxHistorySteps is the most steps that a HistoryQuery may have.
	MaxHistorySteps = 1000
	// MaxHistoryPoints is the most points of versions that a node returns for one query.
	MaxHistoryPoints = 50_000
)

// Validate checks the range of a query.
func (q *HistoryQuery) Validate() error {
	step := q.Step.AsDuration()
	from := q.From.AsTime()
	switch {
	case step <= 0 || step%HistoryInterval != 0:
		return fmt.Errorf("a step of the history must be a multiple of %s", HistoryInterval)
	case from.Unix() <= 0 || !from.Equal(from.Truncate(HistoryInterval)):
		return errors.New("the history must start at a multiple of its interval")
	case q.Steps == 0 || q.Steps > MaxHistorySteps:
		return fmt.Errorf("the history must have between 1 and %d steps", MaxHistorySteps)
	}
	return nil
}

// AddLatency adds a histogram that lacks its first buckets to the point's own.
func (p *VersionPoint) AddLatency(firstBucket uint32, counts []uint64) {
	if len(counts) == 0 || int(firstBucket)+len(counts) > LatencyBuckets {
		return
	}
	if len(p.Latency) == 0 {
		p.FirstBucket = firstBucket
	}
	if firstBucket < p.FirstBucket {
		p.Latency = append(make([]uint64, p.FirstBucket-firstBucket), p.Latency...)
		p.FirstBucket = firstBucket
	}
	offset := int(firstBucket - p.FirstBucket)
	if missing := offset + len(counts) - len(p.Latency); missing > 0 {
		p.Latency = append(p.Latency, make([]uint64, missing)...)
	}
	for i, n := range counts {
		p.Latency[offset+i] += n
	}
}

// FullDiskBytes is the free space below which a disk counts as full, and not just as nearly full.
const FullDiskBytes = 1 << 20

// IsExhausted reports whether a disk has no space or no inodes left.
func (s *Shortage) IsExhausted() bool {
	if s.Resource == ResourceInodes {
		return s.NearlyFull && s.Used >= s.Total
	}
	return s.NearlyFull && s.Used+FullDiskBytes > s.Total
}
