package sample

import (
	"testing"

	quick "pgregory.net/rapid"

	"orch/internal/testseed"
)

type rig struct{}

func (rig) check(t *testing.T) { holds(t) }

var holds = quick.MakeCheck(func(*quick.T) {})

func TestOrdinary(t *testing.T) { t.Fatal("rapid.Check isn't called") }

func TestHolds(t *testing.T) { rig{}.check(t) }

func TestSkips(t *testing.T) { t.Skip(testseed.Rand(t).Int()) }

func TestFailsWithRapid(t *testing.T) {
	first := 0 // shrinking tries other numbers
	defer func() { t.Log("drew", first) }()
	quick.Check(t, func(t *quick.T) {
		if n := quick.Int().Draw(t, "n"); n > 100 {
			if first == 0 {
				first = n
			}
			t.Fatal("too large")
		}
	})
}

func TestPanics(t *testing.T) {
	println("drew", testseed.Rand(t).Int())
	go panic("broken")
	select {}
}

func TestHangs(t *testing.T) {
	println("drew", testseed.Rand(t).Int())
	select {}
}
