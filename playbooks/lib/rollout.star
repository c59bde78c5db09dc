"""Strategies that update a service to a new version.

    load("@orch//rollout.star", "canary")
    web = service("web", image = "web:2", replicas = 10, update = rollout(
        strategy = canary,
        params = {"count": "10%", "bake": "5m"},
    ))

The engine calls a strategy again from its first line for every step. Steps that have
already run return their recorded results. `orch doc r` describes the available steps.
"""

def rolling(
        r,
        parallelism = 1,
        delay = "0s",
        order = None,
        monitor = "10s",
        max_failure_ratio = 0.0,
        on_failure = "rollback"):
    """Replaces the tasks in batches, and only watches their health.

    A task that is the only one with a role comes last, and one whose role has single = True last of all.

    Args:
      r: the rollout; see `orch doc r`.
      parallelism: how many tasks to replace at a time, such as 2 or "25%".
      delay: how long to wait between batches.
      order: "start-first" or "stop-first". None uses the order set in rollout().
      monitor: how long each new task must stay healthy.
      max_failure_ratio: the fraction of the tasks that may fail, from 0 to 1.
      on_failure: what to do when more tasks fail: "rollback", "pause" or "continue".
    """
    failures_left = int(max_failure_ratio * r.replicas + 1e-9)  # 0.29 * 100 is just below 29
    last_failure = None
    batches = r.batches(parallelism)
    for i in range(_most_batches(r, batches)):
        if not batches:
            break
        if i > 0 and time.parse_duration(delay):
            r.pause(delay)
        replaced = _replace(r, _take_batch(r, batches), order, monitor, max_failed = max(failures_left, 0))
        failures_left -= len(replaced.failed)
        if replaced.ok:
            continue
        if on_failure != "continue":
            return r.fail(on_failure, replaced.reason)
        last_failure = replaced.reason
    if last_failure:
        return r.fail("continue", last_failure)
    return r.succeed()

def canary(
        r,
        count = 1,
        bake = "1m",
        promote = False,
        check = None,
        parallelism = 1,
        order = None,
        monitor = "10s",
        hours = None):
    """Starts a few new tasks beside the old ones, and replaces the rest if they stay healthy.

    Args:
      r: the rollout; see `orch doc r`.
      count: how many canaries to start, such as 2 or "10%".
      bake: how long the canaries must stay healthy.
      promote: whether to wait for `orch rollout promote` before replacing the rest.
      check: a probe that must pass several times. Pass it from a function of your own:
        def f(r): return canary(r, check = probe.http(...)).
      parallelism: how many of the remaining tasks to replace at a time.
      order: how to replace the remaining tasks. None uses the order set in rollout().
      monitor: how long each of the remaining tasks must stay healthy.
      hours: when the rollout may proceed, such as "Mon-Fri 09:00-17:00 Europe/Berlin". Only
        these hours count toward bake and monitor, so you may need to raise the deadline of
        rollout(), which is 24h by default.
    """
    if hours:
        r.pause("0s", during = hours)
    started = r.surge("canary", count)
    if not started.ok:
        return r.fail("rollback", started.reason)
    healthy = r.wait_healthy("canary", min_healthy = bake, during = hours)
    if not healthy.ok:
        return r.fail("rollback", healthy.reason)
    if check:
        checked = r.analyze(check)
        if not checked.ok:
            return r.fail("rollback", checked.reason)
    if promote:
        promoted = r.wait_signal("promote")
        if not promoted.ok:
            return r.fail("rollback", promoted.reason)
    return _finish_canary(r, parallelism, order, monitor, hours)

def blue_green(r, bake = "0s", promote = False, standby = "0s"):
    """Starts all new tasks beside the old ones, then switches all requests to them at once.

    Until the switch, the new tasks receive no requests through published ports, unless no old
    task is ready: then they receive all. Other services on their networks reach both versions.

    Args:
      r: the rollout; see `orch doc r`.
      bake: how long the new tasks must stay healthy before the switch.
      promote: whether to wait for `orch rollout promote` before the switch.
      standby: how long the old tasks keep running after the switch. Meanwhile, a rollback only
        switches traffic, and orch rolls back if the new version clearly fails more requests.
    """
    time.parse_duration(standby)  # a mistake must show before any traffic moves
    isolated = r.traffic(new = 0)
    if not isolated.ok:
        return r.fail("rollback", isolated.reason)
    started = r.surge("green", "100%")
    if not started.ok:
        return r.fail("rollback", started.reason)
    healthy = r.wait_healthy("green", min_healthy = bake)
    if not healthy.ok:
        return r.fail("rollback", healthy.reason)
    if promote:
        promoted = r.wait_signal("promote")
        if not promoted.ok:
            return r.fail("rollback", promoted.reason)
    switched = r.traffic(new = 100)
    if not switched.ok:
        return r.fail("rollback", switched.reason)
    if time.parse_duration(standby):
        watched = r.watch(standby)
        if not watched.ok:
            return r.fail("rollback", "after the switch, " + watched.reason)
        healthy = r.wait_healthy("green")
        if not healthy.ok:
            return r.fail("rollback", healthy.reason)
    adopted = r.adopt("green")
    if not adopted.ok:
        return r.fail("rollback", adopted.reason)
    return r.succeed()

def progressive(
        r,
        weights = [5, 25, 50, 100],
        hold = "10m",
        check = None,
        max_bad = 2,
        order = None,
        monitor = "10s",
        hours = None):
    """Increases the number of new tasks in steps, and extends a step while its probe fails.

    The new tasks run beside the old ones, and every task receives the same share of the
    requests. To control that share directly, use weighted_canary.

    Args:
      r: the rollout; see `orch doc r`.
      weights: the number of new tasks in each step, as increasing percentages of the replicas.
      hold: how long a step lasts. While the probe fails, it lasts up to five times as long.
      check: a probe that runs at the end of each step; see canary.
      max_bad: how many times the probe may fail during the whole rollout.
      order: how to replace tasks that remain after the last step. None uses the order set
        in rollout().
      monitor: how long each new task must stay healthy.
      hours: when the rollout may proceed; see canary.
    """
    if hours:
        r.pause("0s", during = hours)
    failed_checks = 0
    for weight in weights:
        percent = "%d%%" % weight
        started = r.surge("canary", percent)
        if not started.ok:
            return r.fail("rollback", "at %s: %s" % (percent, started.reason))
        healthy = r.wait_healthy("canary", min_healthy = monitor)
        if not healthy.ok:
            return r.fail("rollback", "at %s: %s" % (percent, healthy.reason))
        for _ in range(5):
            r.pause(hold, during = hours)
            if not check or r.check(check).ok:
                break
            failed_checks += 1
            if failed_checks > max_bad:
                return r.fail("rollback", "at %s the probe was bad for the %d. time" % (percent, failed_checks))
    return _finish_canary(r, "25%", order, monitor, hours)

def one_zone_at_a_time(
        r,
        key = "node.labels.zone",
        delay = "0s",
        order = None,
        monitor = "30s",
        first = [],
        check = None):
    """Updates one zone after another, replacing all tasks in a zone at once.

    Args:
      r: the rollout; see `orch doc r`.
      key: the node key that identifies a zone, such as node.labels.NAME or node.hostname.
      delay: how long to wait between zones.
      order: "start-first" or "stop-first". None uses the order set in rollout().
      monitor: how long each new task must stay healthy.
      first: the zones to update first, in order, such as ["a"]. The others follow by name.
      check: a probe that must pass several times after each zone; see canary.
    """
    first_zones, other_zones, error = _split_groups(r, key, first)
    if error:
        return r.fail("rollback", error)
    zones = first_zones + other_zones
    for i in range(_most_batches(r, zones)):
        if not zones:
            break
        if i > 0 and time.parse_duration(delay):
            r.pause(delay)
        replaced = _replace(r, _take_batch(r, zones), order, monitor)
        if not replaced.ok:
            return r.fail("rollback", replaced.reason)
        if check:
            checked = r.analyze(check)
            if not checked.ok:
                return r.fail("rollback", checked.reason)
    return r.succeed()

def rings(
        r,
        first,
        key = "node.labels.ring",
        bake = "1h",
        check = None,
        parallelism = "25%",
        order = None,
        monitor = "10s",
        hours = None):
    """Updates nodes ring by ring, starting with the least important ones.

    A task belongs to the ring of the node that it runs on when the rollout starts. This
    suits global services, and other services whose tasks stay on their nodes.

    Args:
      r: the rollout; see `orch doc r`.
      first: the rings to update first, in order, such as ["canary", "early"]. All other nodes
        form the last ring.
      key: the node key that identifies a ring.
      bake: how long the tasks in each ring must stay healthy, including the last ring.
      check: a probe that must pass several times after each ring has baked; see canary.
      parallelism: how many tasks in a ring to replace at a time.
      order: "start-first" or "stop-first". None uses the order set in rollout().
      monitor: how long each new task must stay healthy before the next batch starts.
      hours: when the rollout may proceed; see canary.
    """
    first_rings, other_rings, error = _split_groups(r, key, first)
    if error:
        return r.fail("rollback", error)
    last_ring = [slot for ring in other_rings for slot in ring]
    if hours:
        r.pause("0s", during = hours)
    for ring in first_rings + [last_ring]:
        failure = _replace_in_batches(r, ring, parallelism, order, monitor, hours)
        if failure:
            return r.fail("rollback", failure.reason)
        healthy = r.wait_healthy(ring, min_healthy = bake, during = hours)
        if not healthy.ok:
            return r.fail("rollback", healthy.reason)
        if check:
            checked = r.analyze(check)
            if not checked.ok:
                return r.fail("rollback", checked.reason)
    return r.succeed()

def all_at_once(r, order = None, monitor = "10s"):
    """Replaces all tasks at once.

    Args:
      r: the rollout; see `orch doc r`.
      order: "start-first" or "stop-first". None uses the order set in rollout().
      monitor: how long each new task must stay healthy.
    """
    replaced = _replace(r, r.slots(), order, monitor)
    if not replaced.ok:
        return r.fail("rollback", replaced.reason)
    return r.succeed()

def _replace(r, slots, order, monitor, max_failed = 0, hours = None):
    """Replaces the tasks in the slots, waits until they are healthy, and returns the result."""
    replaced = r.replace(slots, order = order)
    if not replaced.ok:
        return replaced
    return r.wait_healthy(slots, min_healthy = monitor, max_failed = max_failed, during = hours)

def _replace_in_batches(r, slots, parallelism, order, monitor, hours):
    """Replaces the tasks in the slots batch by batch. Returns the result of the batch that failed, or None."""
    batches = r.batches(parallelism, slots = slots)
    for _ in range(_most_batches(r, batches)):
        if not batches:
            break
        replaced = _replace(r, _take_batch(r, batches), order, monitor, hours = hours)
        if not replaced.ok:
            return replaced
    return None

def _take_batch(r, batches):
    """Removes the next batch from the list and returns it. The slots of r.holders() come last, one by one."""
    holders = r.holders() if hasattr(r, "holders") else []  # engines of 0.1.0 know no roles
    for i in range(len(batches) if holders else 0):
        others = [slot for slot in batches[i] if slot not in holders]
        if others:
            batches[i] = [slot for slot in batches[i] if slot in holders]
            if not batches[i]:
                batches.pop(i)
            return others
    for slot in holders:
        for i in range(len(batches)):
            if slot in batches[i]:
                batches[i].remove(slot)
                if not batches[i]:
                    batches.pop(i)
                return [slot]
    return batches.pop(0)

def _most_batches(r, batches):
    """Returns how often _take_batch may have to be called until the list is empty."""
    return len(batches) + r.replicas

def _finish_canary(r, parallelism, order, monitor, hours):
    """Keeps the canaries, replaces the remaining tasks in batches, and ends the rollout."""
    adopted = r.adopt("canary")
    if not adopted.ok:
        return r.fail("rollback", adopted.reason)
    remaining = [slot for slot in r.slots() if slot not in adopted.slots]
    failure = _replace_in_batches(r, remaining, parallelism, order, monitor, hours)
    if failure:
        return r.fail("rollback", failure.reason)
    return r.succeed()

def _split_groups(r, key, first):
    """Groups the slots by a node key. Returns the groups named in first, the others, and an error or None."""
    groups = r.groups(key)
    unknown = [name for name in first if name not in groups]
    if unknown:
        return [], [], "no task runs where %s is %s: it is %s" % (key, " or ".join(unknown), ", ".join(groups))
    return [groups[name] for name in first], [groups[name] for name in groups if name not in first], None
