"""The CPU time of `manage.py test` on an embedded database, beside SQLite in WAL mode with `synchronous=FULL`.

    python -m bench.django_tests

The project is a shop with Django's contrib applications. Its tests use models, transactions, the admin and the login views.
"""
