"""The strategy of every service that doesn't choose one.

It needs no load. rollout() passes its own parallelism, delay, order, monitor,
max_failure_ratio and on_failure to it.
"""

# How much higher the new version's fraction of failed requests may be.
_ERROR_RATE = 0.01

# How long the old tasks outlast their traffic, so that the pages which they have served can load their assets.
_ASSETS_GRACE = time.second

def automatic(
        r,
        parallelism = None,
        delay = "0s",
        order = None,
        monitor = "10s",
        max_failure_ratio = 0.0,
        on_failure = "rollback"):
    """Tests one new task, then replaces the others in growing batches, and rolls back a version that fails requests.

    This is the default strategy. Before clients reach the first new task, it has to serve the
    paths that the old version serves. Its share of the requests then grows, and the old tasks
    keep running until it has been monitored. Tasks with data or roles go one at a time.

    Args:
      r: the rollout; see `orch doc r`.
      parallelism: how many tasks to replace at a time, such as 2 or "25%". None lets the
        batches grow as far as there is room.
      delay: how long to wait between batches.
      order: "start-first" or "stop-first". None uses the order set in rollout().
      monitor: how long the first task must stay healthy, or each task if the batches don't grow.
      max_failure_ratio: the fraction of the tasks that may fail, from 0 to 1.
      on_failure: what to do when more tasks fail: "rollback", "pause" or "continue".
    """
    if not r.slots():
        return r.succeed()
    tolerates_failures = max_failure_ratio > 0 or on_failure == "continue"
    has_delay = bool(time.parse_duration(delay))
    has_pace = parallelism != None or has_delay or tolerates_failures

    # The room also tells the engine whether replaced tasks may finish their downloads while the next batch starts.
    room = r.room() if r.replicas > 1 else 0
    if has_pace:
        room = 0
    size = room or len(r.batches(parallelism or 1)[0])

    # A batch that starts first keeps its old tasks until all of it is healthy.
    policy = r.new.update
    if policy.max_surge and (order or policy.order) != "stop-first":
        size = min(size, len(r.batches(policy.max_surge)[0]))
    waiting = reversed(r.slots())

    # A trial ends at its first failure, so it doesn't suit a rollout that is meant to go on.
    is_first = tolerates_failures
    if not tolerates_failures:
        slots = _take_batch(r, waiting, size)
        failure = _update_first(r, slots, order, time.parse_duration(monitor), grows = room > 0)
        if failure:
            return r.fail(on_failure, failure.reason)

    failures_left = int(max_failure_ratio * r.replicas + 1e-9)  # 0.29 * 100 is just below 29
    last_failure = None
    later = list(waiting)
    for _ in later:
        if not waiting:
            break
        if has_delay and not is_first:
            r.pause(delay)
        is_first = False
        batch = _take_batch(r, waiting, size)
        r.replace(batch, order = order)
        healthy = r.wait_healthy(
            batch,
            min_healthy = "0s" if room else monitor,
            max_failed = max(failures_left, 0),
            error_rate = _ERROR_RATE,
        )
        failures_left -= len(healthy.failed)
        if healthy.ok:
            continue
        if on_failure != "continue":
            return r.fail(on_failure, healthy.reason)
        last_failure = healthy.reason
    if last_failure:
        return r.fail("continue", last_failure)

    # The version has been proven, so these batches haven't waited for each other's monitoring.
    if room:
        healthy = r.wait_healthy(reversed(later), min_healthy = monitor, error_rate = _ERROR_RATE)
        if not healthy.ok:
            return r.fail(on_failure, healthy.reason)
    return r.succeed()

def _take_batch(r, waiting, size):
    """Removes the next slots from the end of a list and returns them. Those of r.holders() come last, one by one."""
    holders = [slot for slot in r.holders() if slot in waiting]
    if not holders:
        return [waiting.pop() for _ in range(min(size, len(waiting)))]
    batch = [slot for slot in reversed(waiting) if slot not in holders][:size] or holders[:1]
    for slot in batch:
        waiting.remove(slot)
    return batch

def _update_first(r, slots, order, monitor, grows):
    """Replaces the first slots, all at once unless their batches grow. Returns the result that failed, or None."""
    old = r.visit("old")
    serves_http = old.ok and old.requests > 0
    if not serves_http and (not grows or len(slots) == 1):
        r.replace(slots, order = order)
        return _failure(r.wait_healthy(slots, min_healthy = monitor, error_rate = _ERROR_RATE))

    # min_available counts a task that clients can't reach yet, so only one may be in that state.
    leaders = slots[:1] if grows or r.new.update.min_available else slots
    r.traffic(new = 0 if serves_http else None, trial = True)
    r.replace(leaders, order = order)
    failure = _failure(r.wait_healthy(leaders))
    if not failure and serves_http:
        failure = _visit_new_version(r)
    if failure:
        return failure

    # Shares of the traffic need old tasks that stay.
    if leaders == slots and order == "stop-first" and len(slots) == r.replicas:
        r.traffic(new = None)
        return _failure(r.wait_healthy(slots, min_healthy = monitor, error_rate = _ERROR_RATE))
    if grows or leaders == slots:
        failure = _grow(r, leaders, slots, order, monitor, steers = serves_http)
    else:
        r.traffic(new = None, trial = True)
        r.replace(slots[len(leaders):], order = order)
        failure = _failure(r.wait_healthy(slots, min_healthy = monitor, error_rate = _ERROR_RATE))
    if not failure:
        r.traffic(new = None)  # this ends the trial, so the replaced tasks stop
    return failure

def _visit_new_version(r):
    """Returns the visit if it has failed, unless the old version fails now too, as when their database is down."""
    visited = r.visit("new")
    if visited.ok or not r.visit("old").ok:
        return None
    return visited

def _grow(r, leaders, slots, order, monitor, steers):
    """Adds slots and requests while the leaders are monitored. Returns the result that failed, or None."""
    step = monitor / 10
    grace = min(_ASSETS_GRACE, step) if steers and len(slots) == r.replicas else None
    quarter = (r.replicas + 3) // 4
    started = leaders

    # Each step has a number of tasks, their share of the requests, and the age that the leaders must reach in it.
    for count, percent, age in [(1, 5, step), (quarter, 20, 2 * step), (len(slots), 50, None)]:
        batch = slots[len(started):count]
        started = started + batch
        r.replace(batch, order = order)
        healthy = r.wait_healthy(batch, error_rate = _ERROR_RATE)
        if not healthy.ok:
            return healthy
        if steers:
            # No new task gets more requests than it will have in the end.
            r.traffic(new = min(percent, 100 * len(started) // r.replicas) or None, trial = True)
        if age != None:
            healthy = r.wait_healthy(leaders, min_healthy = age, error_rate = _ERROR_RATE)
            if not healthy.ok:
                return healthy

    # Tasks that have started late get some requests, too.
    for awaited, age in [(slots, 2 * step), (leaders, monitor - grace if grace else monitor)]:
        healthy = r.wait_healthy(awaited, min_healthy = age, error_rate = _ERROR_RATE)
        if not healthy.ok:
            return healthy
    if not grace:
        return _failure(r.wait_healthy(slots))
    r.traffic(new = 100, trial = True)
    r.pause(grace)
    failure = _failure(r.wait_healthy(slots))
    if not failure:
        r.traffic(new = 100)  # the old tasks leave before the split does, or they would serve some more pages
    return failure

def _failure(result):
    """Returns a result if it has failed, and otherwise None."""
    return None if result.ok else result
