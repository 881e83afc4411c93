"""The scenarios of `faunadb demo`, which run against a real server and check their results.

One command shows a newcomer what works: a blog, a shop, an inventory and a ledger run on a fresh server over the MySQL
protocol, with a check after each step. There is one module per scenario. `runner` starts the server and prints; `story` holds
the context that a scenario receives. The demo is neither a benchmark nor sample code for every feature.

Invariants: a scenario uses only the public SDK, fails loudly when an expectation is not met, and creates only its own
database (`demo_…`).
"""
