package forecast

import (
	"cmp"
	"slices"

	"orch/engine/api"
)

const (
	// recordedConsumers is how many of a disk's largest consumers its history has, by bytes and again by files.
	recordedConsumers = 10
	// namedConsumers is how many a shortage names.
	namedConsumers = 3
)

// LargestConsumers returns those consumers of a disk that its history has to keep.
func LargestConsumers(all []*api.Consumer) (largest []*api.Consumer) {
	for _, measure := range []diskMeasure{bytes, inodes} {
		sorted := slices.SortedFunc(slices.Values(all), func(a, b *api.Consumer) int {
			return cmp.Or(cmp.Compare(measure.ofConsumer(b), measure.ofConsumer(a)), compareNames(a, b))
		})
		for _, c := range sorted[:min(len(sorted), recordedConsumers)] {
			if !slices.Contains(largest, c) {
				largest = append(largest, c)
			}
		}
	}
	return largest
}

// culprits returns the few consumers of a shortage that explain it best. If the use has grown, they are those that have
// grown most. Otherwise they are the largest, and the shortage is left without a comparison.
func culprits(s *api.Shortage) []*api.Consumer {
	share := (*api.Consumer).GetGrowth
	whole := s.Growth
	// On a disk that has been nearly full for weeks, a few more megabytes are no explanation.
	isSignificant := s.EndsAt != nil || s.Growth >= s.Total/100
	hasGrown := s.ComparedTo != nil && s.Growth > 0 && isSignificant
	if !hasGrown {
		share = (*api.Consumer).GetAmount
		whole = s.Used
		s.ComparedTo = nil
		s.Growth = 0
	}
	const leastShare = 20 // a twentieth
	named := slices.DeleteFunc(s.Consumers, func(c *api.Consumer) bool { return share(c) <= whole/leastShare })
	slices.SortFunc(named, func(a, b *api.Consumer) int {
		return cmp.Or(cmp.Compare(share(b), share(a)), compareNames(a, b))
	})
	return named[:min(len(named), namedConsumers)]
}

func isSameConsumer(a, b *api.Consumer) bool {
	if a.Kind != b.Kind || a.Name != b.Name {
		return false
	}
	// Services may share a volume, which is then listed under any of them.
	return a.Name != "" || a.Service == b.Service
}

func compareNames(a, b *api.Consumer) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Service, b.Service), cmp.Compare(a.Kind, b.Kind))
}
