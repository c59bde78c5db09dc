# Like errors.star: errors in rollouts and probes.
def steps(r, size, wait = "1s"):
    return r.succeed() if size and wait else None

def anything(r, **kwargs):
    return r.succeed() if kwargs else None

def outer(n):
    def closure(r):
        return n

    def inner(r):
        return r

    rollout(strategy = closure)  ### closure uses n of the function around it.*pass the rest in params
    rollout(strategy = inner)  ### inner is not defined at the top level of a module \(errors_rollout.star:\d+:5\)

outer(1)

def without_r():
    pass

one_job = job("one-job", image = "x")
rollout(strategy = fail)  ### must be a function that a module defines, not a builtin
rollout(strategy = "steps")  ### without quotes
rollout(strategy = lambda r: r)  ### a lambda has no name.*write def NAME
rollout(strategy = without_r)  ### takes no argument by position.*first parameter must be r
rollout(strategy = steps)  ### strategy steps \(errors_rollout.star:\d+:1\) needs size: pass it in params
rollout(strategy = steps, params = {"wait": "2s"})  ### needs size
rollout(strategy = steps, params = {"size": 1, "wiat": 1})  ### has no parameter "wiat".*did you mean "wait"
rollout(strategy = steps, params = {"size": 1, "zzz": 1})  ### it has size, wait
rollout(strategy = steps, params = {"r": 1, "size": 1})  ### the engine itself passes r
rollout(strategy = steps, params = ["size"])  ### params must be a dict, not a list
rollout(strategy = steps, params = {1: 2, "size": 1})  ### strings as keys, not 1
rollout(strategy = anything, params = {"a": {"b": [one_job]}})  ### params\["a"\]\["b"\]\[0\] must be a JSON value.*not a job.*def NAME
rollout(strategy = anything, params = {"a": 1 << 70})  ### too large for an int
rollout(strategy = anything, params = {"a": "x" * 70000})  ### params take 68 KiB
rollout(strategy = anything, parallelism = 2)  ### pass it in params
rollout(strategy = anything, delay = "2s")  ### pass it in params
rollout(params = {"a": 1})  ### add strategy = FUNCTION
rollout(before = [1])  ### before\[0\] must be a job, not 1
rollout(after = one_job)  ### must be a list.*put it in \[ \]
rollout(min_available = "101%")  ### such as 2 or 0
rollout(max_surge = -1)  ### such as "75%"
rollout(deadline = "0s")  ### more than 0s
rollout(supersede = "cancle")  ### did you mean "cancel"
service("r1", image = "x", rollback = rollout(strategy = anything))  ### takes no strategy .*the engine itself
service("r2", image = "x", rollback = rollout(before = [one_job]))  ### takes no before
job("r3", image = "x", schedule = "0 3 * * *", on_demand = True)  ### leave out one of the two
job("r4", image = "x", schedule = "0 3 * * *", on_rollback = "skip")  ### never starts a job with a schedule
probe.http("/ping")  ### starts with http:// or https://
probe.http("ftp://x/")  ### a URL such as
probe.http("http://x", timeout = "0s")  ### more than 0s
alert("a", probe.influx("http://x", "d", "q"))  ### set below or above
probe.metric("http://x", "", below = 1)  ### query is empty
probe.influx("http://x", "", "q", below = 1)  ### db is empty
probe.influx("http://x", "d", "q", below = 1, above = 2)  ### no number is above 2 and below 1
probe.exec([])  ### command is empty
probe.traffic("errors", below = 1)  ### error_rate
probe.traffic("p99", below = 1, window = "1s")  ### from 5s to 5m
alert("a", probe.traffic("p99"))  ### set below or above
probe.compare()  ### set at least one of error_rate, p50, p90 and p99
probe.compare(p90 = -1)  ### must be a number from 0 to 1000
probe.compare(p90 = 0.1, window = "1h")  ### from 5s to 5m
service("r4", image = "x", rollback = rollout(supersede = "queue"))  ### takes no supersede
