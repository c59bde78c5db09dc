package state

import (
	"fmt"
	"strconv"
	"strings"

	"orch/engine/api"
)

// All ids are built here, so that they sort and read alike.

func releaseID(stack string, number uint64) string { return fmt.Sprintf("%s:%016x", stack, number) }

func imageID(stack, id string) string { return stack + "/" + id }

func registryLoginID(host, stacks string) string { return host + " " + stacks }

// VersionID returns the id of a version of a service.
func VersionID(service, hash string) string { return service + "@" + hash }

// SlotID returns the id of a slot: "tick/influxdb.1".
func SlotID(service, key string) string { return service + "." + key }

// TaskID returns the id of an attempt: "tick/influxdb.1#3".
func TaskID(slot string, attempt uint64) string { return slot + "#" + itoa(attempt) }

// RolloutID returns the id of a rollout of a service: "tick/influxdb~2".
func RolloutID(service string, number int) string { return fmt.Sprintf("%s~%d", service, number) }

// secondSlotSuffix marks the key of the second slot of a global service on one node, which exists during a
// surge, or after the surge was adopted. It also marks a twin; see TwinOf.
const secondSlotSuffix = "+"

// SlotNode returns the name of the node that a slot of a global service belongs to. For a numbered slot, it returns
// the number.
func SlotNode(s *api.Slot) string { return strings.TrimSuffix(s.Key, secondSlotSuffix) }

// OtherKey returns the key of the other slot of a pair, in either direction: a global service's two slots on one node
// ("n1" and "n1+"), or a numbered slot and its twin ("2" and "2+"). Given a slot's id, it returns the other id. That
// slot need not exist.
func OtherKey(key string) string {
	if node, ok := strings.CutSuffix(key, secondSlotSuffix); ok {
		return node
	}
	return key + secondSlotSuffix
}

func itoa(n uint64) string { return strconv.FormatUint(n, 10) }

// isNumbered reports whether the key of a slot is a number, and not the name of a node or the key of a twin.
func isNumbered(key string) bool {
	_, err := strconv.Atoi(key)
	return err == nil
}
