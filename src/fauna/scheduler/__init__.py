"""Infrastructure that the front ends share. The protocols themselves are in `wire` and `web`.

    driver.py          the base class that runs a session's calls
    loop_driver.py     the driver for an event loop that many clients share
    awaited_calls.py   the driver for asyncio tasks
    blocking_calls.py  the driver for a program that embeds the database
    workers.py         the worker thread pool
    wakeups.py         callbacks from other threads to the event loop
    inline_syncs.py    syncs on the event loop while one client has it to itself
    offload.py         the registry of offloaded sockets
    ports.py           listening ports
    writer.py          writing to sockets
    tls.py             TLS over memory buffers
    memory.py          allocator and stack settings

Invariants
  - Ports are bound before anything else at startup, so a start that fails on a port has created and changed nothing.
"""
