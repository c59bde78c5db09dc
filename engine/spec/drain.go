package spec

import "time"

// DefaultDrain is what a spec has if its service sets no drain.
const DefaultDrain = 10 * time.Second
