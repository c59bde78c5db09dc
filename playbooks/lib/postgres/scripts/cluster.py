"""How the members of a database and of its etcd reach each other. The variables come from postgres.star."""

import base64
import http.client
import http.server
import json
import os
import threading

SLOTS = (1, 2, 3)
SLOT = int(os.environ.get("ORCH_PG_SLOT", 0))
SERVICE = os.environ.get("ORCH_PG_SERVICE", "")
PEERS = [slot for slot in SLOTS if slot != SLOT]
PATRONI_PORT, MEMBER_PORT = 8008, 8009
ETCD_PORT, ETCD_PEER_PORT, ETCD_EMPTY_PORT = 2379, 2380, 2381
RECORD = "/orch/generation"  # the key in etcd; see generation.py


class Unavailable(Exception):
    """A request got no useful response, so it has to be repeated later."""


def member_host(slot):
    return f"{slot}.{SERVICE}"


def slot_id(slot, suffix=""):
    """Returns what operators call a member, or with the suffix "-etcd" a member of etcd."""
    return f"{os.environ.get('ORCH_PG_STACK', 'STACK')}/{SERVICE}{suffix}.{slot}"


def etcd_host(slot):
    return f"{slot}.{SERVICE}-etcd"


_last_said = {}


def say(text, topic=""):
    """Logs a text, unless it was the last one on its topic."""
    if _last_said.get(topic) != text:
        _last_said[topic] = text
        print("orch:", text, flush=True)


def request(host, port, path, body=None, headers=None, timeout=2, method="POST"):
    """Returns the status and the body of a response. Without a body, the request is a GET."""
    connection = http.client.HTTPConnection(host, port, timeout=timeout)
    try:
        method, data = ("GET", None) if body is None else (method, json.dumps(body))
        connection.request(method, path, data, headers or {})
        response = connection.getresponse()
        return response.status, response.read()
    except (OSError, http.client.HTTPException) as error:
        raise Unavailable(f"{host}:{port}: {error}") from error
    finally:
        connection.close()


def ask(host, port, path, body=None):
    """Returns the JSON of a successful response, or None."""
    try:
        status, data = request(host, port, path, body)
        return json.loads(data) if status == 200 else None
    except (Unavailable, ValueError):
        return None


def member_state(slot):
    return ask(member_host(slot), MEMBER_PORT, "/state")


def is_etcd_empty(slot):
    return ask(etcd_host(slot), ETCD_EMPTY_PORT, "/") == "empty"


def serve(port, respond):
    """Answers GET requests in the background. respond(path) returns whether all is well, and bytes or JSON."""

    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = 5

        def do_GET(self):
            is_well, value = respond(self.path)
            data = value if isinstance(value, bytes) else json.dumps(value).encode()
            self.send_response(200 if is_well else 503)
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

        def log_message(self, *_):
            pass

    class Server(http.server.socketserver.ThreadingTCPServer):  # HTTPServer would look up its own name first
        allow_reuse_address = daemon_threads = True

        def handle_error(self, *_):  # the client has given up
            pass

    threading.Thread(target=Server(("", port), Handler).serve_forever, daemon=True).start()


def _encode(text):
    return base64.b64encode(text.encode()).decode()


class Etcd:
    """A client of etcd's JSON gateway: https://etcd.io/docs/v3.5/dev-guide/api_grpc_gateway/"""

    def __init__(self, slots=SLOTS):
        self.slots = list(slots)

    def call(self, path, body):
        for _ in self.slots:
            response = ask(etcd_host(self.slots[0]), ETCD_PORT, "/v3/" + path, body)
            if response is not None:
                return response
            self.slots = self.slots[1:] + self.slots[:1]
        raise Unavailable("etcd doesn't respond, or has no quorum")

    def get(self, key):
        """Returns the text of a key, or None."""
        for found in self.call("kv/range", {"key": _encode(key)}).get("kvs", []):
            return base64.b64decode(found.get("value", "")).decode()
        return None

    def swap(self, key, old, new):
        """Changes a key only if it has the old text. None stands for a key that doesn't exist."""
        key = _encode(key)
        test = {"target": "VERSION", "version": 0} if old is None else {"target": "VALUE", "value": _encode(old)}
        if new is None:
            change = {"request_delete_range": {"key": key}}
        else:
            change = {"request_put": {"key": key, "value": _encode(new)}}
        return self.call("kv/txn", {"compare": [test | {"key": key}], "success": [change]}).get("succeeded", False)
