package inside

import (
	"syscall"
	"testing"
)

func TestSignalsHaveTheirNumbersOnLinux(t *testing.T) {
	for s, number := range linuxSignals {
		if s != syscall.Signal(number) {
			t.Errorf("%v is sent as %v", s, syscall.Signal(number))
		}
	}
}
