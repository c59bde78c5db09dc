package playtest

import "testing"

func TestRefreshes(t *testing.T) { passing(t, "refresh_test.star") }
