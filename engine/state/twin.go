package state

import "strings"

// HasTwins is the command set since which a surge may use the data of a service's slots.
const HasTwins = 12

// TwinOf returns the id of the slot whose twin a slot is, or its own id and false. A twin, such as "web.2+", is a slot
// of a surge that uses the data of a numbered slot. It never becomes a regular one.
func TwinOf(id string) (slot string, isTwin bool) {
	slot, isTwin = strings.CutSuffix(id, secondSlotSuffix)
	if !isTwin {
		return id, false
	}
	_, name, _ := strings.Cut(slot, "/")
	_, key, _ := strings.Cut(name, ".")
	if !isNumbered(key) { // the second slot of a global service on a node
		return id, false
	}
	return slot, true
}
