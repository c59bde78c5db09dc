"""Strategies that control how many requests the new version receives.

    load("@orch//traffic.star", "guarded")
    web = service("web", image = "web:2", replicas = 10, ports = [port(80, publish = 80, protocol = "http")],
        update = rollout(strategy = guarded))

They only control requests through routes and published ports. Other services on the same
networks reach both versions.
"""

# The kinds of parameters, each with its types and its description.
_DURATION = (["string", "time.duration"], 'a duration such as "30s"')
_COUNT = (["int", "NoneType"], "a number of requests")
_FRACTION = (["int", "float"], "a fraction such as 0.01")

def guarded(r, weights = [5, 20, 40], patience = "15s", enough = 100, standby = "30s", error_rate = 0.01):
    """Gives the new version more and more requests, and rolls back as soon as it clearly fails more of them.

    Five failed requests can be enough, so it also works on a quiet site. A release that gets no
    requests passes as untested. `orch doc r.watch` explains the comparison.

    Args:
      r: the rollout; see `orch doc r`.
      weights: the share of the requests in each step, as increasing percentages. A final step
        shifts the rest. New tasks start in proportion.
      patience: how long a step waits for requests. If none comes, the other steps are skipped.
      enough: how many requests the new version must serve well for a step to end early.
      standby: how long the old tasks keep running after the switch, while the new version is
        still watched. A rollback then only switches traffic.
      error_rate: how much higher the fraction of failed requests may be.
    """
    mistake = _mistake_in_weights(weights) or _mistake_in_types(
        patience = (patience, _DURATION),
        standby = (standby, _DURATION),
        enough = (enough, _COUNT),
        error_rate = (error_rate, _FRACTION),
    )
    if mistake:
        return r.fail("rollback", mistake)
    for duration in (patience, standby):
        time.parse_duration(duration)  # a mistake must show before any traffic moves
    r.traffic(new = 0)
    for weight in weights:
        shifted = _shift_traffic(r, "new", weight)
        if not shifted.ok:
            return r.fail("rollback", shifted.reason)
        watched = r.watch(patience, error_rate = error_rate, enough = enough)
        if not watched.ok:
            return r.fail("rollback", "with %d%% of the traffic, %s" % (weight, watched.reason))
        if not watched.requests:
            break
    return _switch_over(r, "new", standby, error_rate)

def weighted_canary(
        r,
        weights = [5, 25, 50],
        interval = "1m",
        samples = 5,
        max_bad = 0,
        error_rate = 0.01,
        p90 = 0.25,
        least = 100,
        promote = False,
        standby = "0s"):
    """Shifts requests to the new version in steps, as long as it performs as well as the old one.

    Each step compares the error rate and the latency of both versions over the same period.
    `orch doc probe.compare` explains the comparison.

    Args:
      r: the rollout; see `orch doc r`.
      weights: the share of the requests in each step, as increasing percentages. A final step
        shifts the rest. New tasks start in proportion: 25 starts a quarter of the replicas.
      interval: how long each sample counts requests, from 5s to 5m.
      samples: how many samples to take in each step.
      max_bad: how many samples may fail in each step.
      error_rate: how much higher the fraction of failed requests may be. None ignores errors.
      p90: how much higher the 90th percentile of the latency may be, where 0.25 is 25%.
        None ignores latency.
      least: how many requests each version must receive for a sample to pass; p90 needs 60.
      promote: whether to wait for `orch rollout promote` before the final step.
      standby: how long the old tasks keep running after the final step; see guarded.
    """
    mistake = _mistake_in_weights(weights) or _mistake_in_types(standby = (standby, _DURATION))
    if mistake:
        return r.fail("rollback", mistake)
    time.parse_duration(standby)  # a mistake must show before any traffic moves
    comparison = probe.compare(error_rate = error_rate, p90 = p90, window = interval, least = least)
    isolated = r.traffic(new = 0)
    if not isolated.ok:
        return r.fail("rollback", _at(weights[0], isolated.reason) if weights else isolated.reason)
    for weight in weights:
        shifted = _shift_traffic(r, "canary", weight)
        if not shifted.ok:
            return r.fail("rollback", _at(weight, shifted.reason))
        r.pause(interval)  # the first sample needs requests to compare
        compared = r.analyze(comparison, interval = interval, count = samples, fail_limit = max_bad)
        if not compared.ok:
            return r.fail("rollback", _at(weight, compared.reason))
    if promote:
        promoted = r.wait_signal("promote")
        if not promoted.ok:
            return r.fail("rollback", promoted.reason)
    return _switch_over(r, "canary", standby, 1 if error_rate == None else error_rate)

def dark_launch(
        r,
        count = 1,
        bake = "10m",
        check = None,
        promote = False,
        adopt = True,
        mirror = 0,
        methods = [],
        error_rate = 0.01,
        p90 = 0.25,
        least = 100):
    """Starts new tasks that serve no clients, checks them, and then adopts or drops them.

    With mirror, the new tasks receive copies of requests, while clients only see the old
    version's responses. After the bake time, probe.compare compares the error rate and the
    latency of both versions, using up to five minutes of mirrored requests.

    Args:
      r: the rollout; see `orch doc r`.
      count: how many new tasks to check, such as 2 or "10%".
      bake: how long the new tasks must stay healthy.
      check: a probe that must pass several times; see canary. probe.exec runs its command
        in one of the new tasks.
      promote: whether to wait for `orch rollout promote` after the checks.
      adopt: True starts the remaining new tasks and switches all requests to the new version.
        False stops the new tasks, and the rollout ends as rolled back.
      mirror: the percentage of requests to copy, such as 10 or "10%". Keep it within what the
        new tasks can serve. It requires a route, or a published port with protocol "http".
      methods: the HTTP methods to mirror, such as ["GET", "POST"]. [] mirrors read-only ones.
      error_rate: how much higher the fraction of failed requests may be. None ignores errors.
      p90: how much higher the 90th percentile of the latency may be, where 0.25 is 25%.
        None ignores latency.
      least: how many requests must be mirrored for the comparison to pass.
    """
    isolated = r.traffic(new = 0)
    if not isolated.ok:
        return r.fail("rollback", isolated.reason)
    started = r.surge("dark", count)
    if not started.ok:
        return r.fail("rollback", started.reason)
    if mirror:
        mirrored = _mirror_traffic(r, "dark", mirror, methods)
        if not mirrored.ok:
            return r.fail("rollback", mirrored.reason)
    healthy = r.wait_healthy("dark", min_healthy = bake)
    if not healthy.ok:
        return r.fail("rollback", healthy.reason)
    if mirror:
        window = max(min(time.parse_duration(bake), 5 * time.minute), 5 * time.second)
        compared = r.check(probe.compare(error_rate = error_rate, p90 = p90, window = window, least = least))
        if not compared.ok:
            return r.fail("rollback", compared.reason)
    if check:
        checked = r.analyze(check)
        if not checked.ok:
            return r.fail("rollback", checked.reason)
    if promote:
        promoted = r.wait_signal("promote")
        if not promoted.ok:
            return r.fail("rollback", promoted.reason)
    if adopt:
        return _switch_over(r, "dark")
    dropped = r.drop("dark")
    if not dropped.ok:
        return r.fail("rollback", dropped.reason)
    return r.fail("rollback", "the new version passed its dark launch")

def _mistake_in_weights(weights):
    """Returns what is wrong with the weights of a strategy, or ""."""
    is_list = type(weights) in ("list", "tuple", "range")
    if not is_list or not all([type(weight) in ("int", "float") for weight in weights]):
        return "weights must be a list of percentages such as [5, 20, 40], not %r" % (weights,)
    if not all([1 <= weight and weight <= 100 for weight in weights]):
        return "weights must be percentages from 1 to 100, unlike %s" % (weights,)
    if list(weights) != sorted(weights):
        return "weights must increase, unlike %s" % (weights,)
    return ""

def _mistake_in_types(**parameters):
    """Returns which parameter has the wrong type, or "". Each is given as a pair of its value and its kind."""
    for name, (value, (types, description)) in parameters.items():
        if type(value) not in types:
            return "%s must be %s, not %r" % (name, description, value)
    return ""

def _shift_traffic(r, surge, percent):
    """Scales a surge to a percentage of the replicas, sends it that share of the requests, and returns the result."""
    started = r.surge(surge, "%d%%" % percent)
    if not started.ok:
        return started
    healthy = r.wait_healthy(surge)
    if not healthy.ok:
        return healthy
    return r.traffic(new = percent)

def _mirror_traffic(r, surge, percent, methods):
    """Sends copies of requests to a surge once it is healthy, and returns the result."""
    healthy = r.wait_healthy(surge)
    if not healthy.ok:
        return healthy
    return r.traffic(new = 0, mirror = percent, methods = methods)

def _switch_over(r, surge, standby = "0s", error_rate = 0.01):
    """Shifts all requests to a surge, keeps its tasks in place of the old ones, and ends the rollout."""
    shifted = _shift_traffic(r, surge, 100)
    if not shifted.ok:
        return r.fail("rollback", shifted.reason)
    if time.parse_duration(standby):
        watched = r.watch(standby, error_rate = error_rate)
        if not watched.ok:
            return r.fail("rollback", "after the switch, " + watched.reason)
        healthy = r.wait_healthy(surge)
        if not healthy.ok:
            return r.fail("rollback", healthy.reason)
    adopted = r.adopt(surge)
    if not adopted.ok:
        return r.fail("rollback", adopted.reason)
    return r.succeed()

def _at(weight, reason):
    """Adds the step that failed to the reason for a failure."""
    return "at %d%%: %s" % (weight, reason)
