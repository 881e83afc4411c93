"""What the front doors have in common.

For      running a session's calls (`driver`): on an event loop that many clients share (`loop_driver`, `awaited_calls`,
         `workers`, `wakeups`), or in the thread of a program that embeds the database (`blocking_calls`); the ports that servers
         listen on (`ports`), writing to sockets (`socket_writers`), TLS over memory (`tls`), the process's memory (`memory`).
Not for  protocols (`wire`, `web`).

Invariants
  - A port is bound before anything else of a start happens: a start that fails for its port has made and changed nothing.
"""
