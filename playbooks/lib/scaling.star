"""Policies that decide how many tasks a service with autoscale() has.

    load("@orch//scaling.star", "by_cpu")
    web = service("web", image = "web:2",
        replicas = autoscale(min = 2, max = 20, policy = by_cpu, params = {"target": 0.5}))

Each policy returns a count and a reason, so max() picks the highest of several:

    def busiest(s):
        return max(by_requests(s, 70), by_clock(s, {"Mon-Fri 08:00-18:00": 4}))
"""

# by_requests adds enough tasks to clear a queue within this time.
_CATCH_UP_SECONDS = 20

def by_requests(s, target):
    """Runs one task for every `target` requests per second, and more to clear a queue.

    It uses the rate over the last 6 or 60 seconds, whichever is higher, so the count rises
    quickly and falls slowly. It adds enough tasks to serve waiting requests within 20
    seconds, up to twice the count. autoscale(requests = 70) is shorthand for this policy.

    Args:
      s: the service's load; see `orch doc s`.
      target: requests per second for each task. Use about 70% of what a task can serve.
    """
    rate = max(s.requests("6s"), s.requests("1m"))
    count = _tasks_for(rate + min(s.queue / _CATCH_UP_SECONDS, rate), target)
    reason = "%s requests/s at %s for each task" % (_format_number(rate), target)
    if count > _tasks_for(rate, target):
        reason += ", and %d waiting" % s.queue
    return count, reason

def by_cpu(s, target, window = "1m"):
    """Runs one task for every `target` CPUs that the service uses.

    It never returns 0, because a service without tasks uses no CPU and would stay that way.
    A service that requests or dependents can wake still goes to sleep.

    Args:
      s: the service's load; see `orch doc s`.
      target: CPUs for each task, such as 0.5. Keep it well below the task's cpus_limit.
      window: the period over which CPU usage is averaged, at most 10m.
    """
    used = s.cpu(window)
    return max(_tasks_for(used, target), 1), "%s CPUs at %s for each task" % (_format_number(used), target)

def by_queue(s, backlog, target):
    """Runs one task for every `target` jobs that wait in a queue.

    With min = 0, a worker has no tasks while its queue is empty. Count the jobs in progress
    too, or the last task may be stopped in the middle of a long one.

    Args:
      s: the service's load; see `orch doc s`.
      backlog: a probe that measures the queue; see `orch doc s.value`. Pass it from a function
        of your own: def f(s): return by_queue(s, probe.http(...), 100).
      target: how many jobs each task should handle.
    """
    jobs = s.value(backlog)
    return _tasks_for(jobs, target), "%s jobs at %s for each task" % (_format_number(jobs), target)

def by_clock(s, counts, otherwise = 0):
    """Sets the count by the day of the week and the time.

    A count above 0 wakes a service with min = 0, and keeps it awake without requests.

    Args:
      s: the service's load; see `orch doc s`.
      counts: the count for each range of hours: {"Mon-Fri 08:00-18:00 Europe/Berlin": 5}.
        Where ranges overlap, the highest count applies.
      otherwise: the count at all other times. The min of autoscale() still applies.
    """
    if type(counts) != "dict":
        fail('counts must be a dict such as {"Mon-Fri 08:00-18:00": 5}, not %r' % (counts,))
    active = [(count, "scheduled for " + hours) for hours, count in counts.items() if s.during(hours)]
    if not active:
        return otherwise, "outside the scheduled hours"
    return max(active)

def _tasks_for(total, target):
    """Returns how many tasks a load needs. A rounding error never adds a task."""
    if type(target) not in ("int", "float") or target <= 0:
        fail("target must be a number greater than 0, not %r" % (target,))
    return math.ceil(total / target * 0.999999)

def _format_number(number):
    """Formats a number, with decimals only if it is below 10."""
    if number >= 10:
        return "%d" % math.round(number)
    return str(math.round(number * 100) / 100).removesuffix(".0")
