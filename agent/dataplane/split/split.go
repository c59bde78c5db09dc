// Package split chooses which requests go to a new version. The choice is random, or a client that repeats five URLs
// would always send the same one there, and the versions couldn't be compared.
//
// The shares are still exact. With 5%, each block of 20 requests has one for the new version, at a random place. So a
// bad version never gets a streak of requests. Clinical trials call that permuted-block randomization.
package split

// Split divides requests between two versions. The zero value gives the new version none. It isn't safe for concurrent
// use.
type Split struct {
	percent int
	left    int // requests in the current block
	leftNew int // of them, for the new version
}

// Set changes the new version's share, from 0 to 100.
func (s *Split) Set(percent int) {
	if percent != s.percent {
		*s = Split{percent: percent}
	}
}

// Draw reports whether the next request goes to the new version. intN returns a random number from 0 to n-1.
func (s *Split) Draw(intN func(n int) int) (isNew bool) {
	if s.left == 0 {
		s.left = shortestBlock(s.percent)
		s.leftNew = s.left * s.percent / 100
	}
	isNew = intN(s.left) < s.leftNew
	s.left--
	if isNew {
		s.leftNew--
	}
	return isNew
}

// shortestBlock returns the fewest requests of which a percentage is a whole number.
func shortestBlock(percent int) int {
	size := 1
	for size*percent%100 != 0 {
		size++
	}
	return size
}
