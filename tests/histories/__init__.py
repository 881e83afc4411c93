"""An isolation checker for histories of list-append transactions.

It finds anomalies in a server's results as Elle does (Kingsbury and Alvaro, "Elle: Inferring Isolation Anomalies from
Experimental Observations", VLDB 2020): lists reveal the order of their writes, the order gives a dependency graph, and a
cycle
is an anomaly.  It cannot prove that there are none: a history shows only what happened in one run.

    generator  pure: generates transactions from a seed
    clients    threads that run them on a server
    history    the requests and results, and their file format
    checker    pure: finds the anomalies in a history

    python -m tests.histories FILE    check a saved history
"""
