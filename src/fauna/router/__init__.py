"""Statements that a query node does not run itself: they go to the door of the group's primary, as the text that they are.

For      the connections to that door, where a reply ends, what a session has set and gets again after a failover.
Not for  the client's side (`router.commands`), and who leads the group (`cluster`).

    primary.py      where the door is now, as the coordinator tells it
    door.py         one connection to it: commands out, replies in
    plain_text.py   statement text without comments, which both sides read alike
    reply_end.py    where a reply ends, from its packets' headers
    relay_threads.py  threads in C that have a door and its client for a while
"""
