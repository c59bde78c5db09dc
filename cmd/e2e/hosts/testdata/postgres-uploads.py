"""An application whose rows refer to files. POST /NAME stores both, and answers with an id of this process."""

import contextlib
import http.server
import os
import pathlib
import uuid

import psycopg2

PROCESS = uuid.uuid4().hex


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        name = self.path[1:]
        try:
            with contextlib.closing(psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=2)) as db:
                pathlib.Path("/files", name).write_text(name + "\n")
                db.cursor().execute("INSERT INTO uploads VALUES (%s)", [name])
                db.commit()
        except psycopg2.Error:
            self.send_error(503)
            return
        self.send_response(200)
        self.send_header("Process", PROCESS)
        self.end_headers()


http.server.ThreadingHTTPServer(("", 8080), Handler).serve_forever()
