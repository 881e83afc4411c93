"""The HTTPS front end, which runs in the same event loop as the MySQL port.

It offers health checks, metrics, the change stream, SQL for programs without a MySQL driver, and the web console with its API.
It takes the certificate and the authenticator from `wire`.

    server.py         the port of a server or a query node; `monitoring_port.py` is that of a data node
    listener.py       a port on uvicorn: timeout sweep and graceful shutdown
    connection.py     one socket: TLS, and the limits that uvicorn lacks
    application.py    Starlette applications and routes: bounded bodies, errors as JSON
    messages.py       requests, responses and errors
    routes.py         routing table
    login.py          HTTP Basic authentication with the MySQL port's accounts
    changes.py        interfaces of a change source: `ChangeSource`, `ChangeReader`, `ChangeEvent`
    change_stream.py  GET /changes: server-sent events
    query.py          POST /query: SQL with parameters in, JSON lines out
    console_routes.py the console's files (`static_files.py`, built into `console/`) and its API (`api/`), loaded on first use
    series.py         the metrics of the last hour

Invariants
- A server always requires TLS, even on loopback. Only `faunadb console` speaks plain HTTP, and only on loopback.
- Each client has one request at a time, which is bounded and read completely before it is handled. A long body is accepted
  only after authentication.
- The session of POST /query ends with its response, or when its client disconnects.
- Output is produced only as the client reads it: each stream buffers a bounded amount, and its reader holds nothing
  that a writer waits for.
- Every connection has either a deadline or a request in progress.
- Nothing blocks the event loop: password hashing and reading changes run in a bounded number of threads.
- Any exception other than HttpError or SqlError is logged and reported as 500 without details.

Example
    server = WebServer(backend, settings, wire_server.keys, wire_server.authenticator)
    await server.start()
    $ curl --cacert DATA/server-cert.pem https://127.0.0.1:8443/health
    {"status": "ok"}

Known limits
- HTTP/1.1 only.
- The end of a stream whose reader is waiting is noticed within a quarter of a second.
"""
