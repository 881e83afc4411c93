"""The HTTP API under /api, which the web console uses. It is imported at the first request for it.

    app.py            dispatch: routing, authentication, rate limit and decoding
    operations.py     the table of operations and their handlers
    documents.py      the JSON documents of requests and responses
    openapi.py        the OpenAPI document, generated from those two
    logins.py         cookies, one-time links and the rate limit
    sessions.py       SQL sessions that outlive a request, and their cancellation
    pages.py          results as pages of text cells; the cursor
    events.py         the event stream
    topology.py       shards and nodes
    uploads.py        the import of an uploaded file
    sample_shop.py    the sample database
    deployment.py     the interfaces to the database; `local.py` implements them for this process, `remote.py` for a server

Invariants
- Data is read and changed only by SQL in a session of the logged-in account, so the API grants nothing that SQL does not.
  Metrics and topology, which are not tables, require PROCESS.
- A cell is the text that the MySQL protocol would carry, or its bytes in hexadecimal. It is never a JSON number.
- A session runs one call at a time, in a worker thread. A client that disconnects cancels its statement.
- A login is checked at every request and twice a second while it has sessions or an event stream.

Known limits
- Cookies, sessions and cursors live in the memory of one process. A load balancer must keep a browser on one query node.
"""
