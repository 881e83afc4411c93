# One command for each thing.  Everything is installed in .venv, which is made when it is missing
# and brought up to date when pyproject.toml changes.

# The newest Python that really runs (a version manager may put names on the path that do not).
ifndef PYTHON
PYTHON := $(shell for p in python3.13 python3.12 python3.11 python3; do \
	"$$p" -c 'import sys; sys.exit(sys.version_info < (3, 11))' >/dev/null 2>&1 && echo "$$p" && break; done)
endif
BIN := .venv/bin
PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check
# Says that it goes on: nobody should wonder for more than a few seconds.
QUIETLY := tools/quietly.sh
PYTEST := $(BIN)/python -m pytest
# Three processes for two processors, because tests wait for servers a third of their time.  The tests of a file stay in one
# process: they share its servers.  Files run in the order of their names: those that take longest come first.
PROCESSORS := $(shell getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
PARALLEL := --numprocesses $(shell expr $(PROCESSORS) '*' 3 / 2) --maxprocesses 8 --dist loadfile --no-loadscope-reorder
# The tests start hundreds of servers: without bytecode each would compile all modules again.
unexport PYTHONDONTWRITEBYTECODE
DATA ?= faunadb-data
PORT ?= 3306

.DEFAULT_GOAL := help
.PHONY: help demo install serve test test-long bench check format docs clean

help: ## what each target does
	@awk -F':.*## ' '/^[a-z-]+:.*## / {printf "  make %-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: .venv/.sources ## the blog, shop and inventory scenarios on a fresh server
	$(BIN)/faunadb demo

install: .venv/.sources ## install FaunaDB in .venv
	@echo "installed: $(BIN)/faunadb"

serve: .venv/.sources ## run a server (DATA=directory PORT=number)
	$(BIN)/faunadb serve --data $(DATA) --port $(PORT)

test: .venv/.tests ## every test except the long ones
	$(PYTEST) $(PARALLEL) -m "not long" $(ARGS)

test-long: .venv/.tests ## the long tests too: compliance suites, 50 crashes, longer fuzzing, MySQL 8.4 and 9, MariaDB 11.8
	FAUNA_TEST_SERVERS="$$(tools/test_servers.sh)" $(PYTEST) $(ARGS)

bench: .venv/.bench ## speed beside MariaDB, into docs/benchmarks.md (ARGS=--quick: two minutes)
	$(BIN)/python -m bench $(ARGS)

check: .venv/.dev ## format, lint, types
	$(BIN)/ruff format --check src tests bench tools setup.py
	$(BIN)/ruff check .
	$(BIN)/mypy

format: .venv/.dev ## format all Python code
	$(BIN)/ruff format src tests bench tools setup.py

docs: .venv/.tests ## regenerate the reference pages that come from code
	$(BIN)/python -m fauna.settings > docs/reference/settings.md
	$(BIN)/python -m tests.golden.compatibility > docs/reference/compatibility.md

clean: ## remove what these targets made
	find src -name '*.so' -delete
	rm -rf .venv build dist .pytest_cache .mypy_cache .ruff_cache tests/drivers/node/node_modules clients/node/node_modules clients/node/LICENSE

# --- stamps: each says "this was installed after pyproject.toml last changed" ---------------------------------------

# What does not depend on each other is done at the same time: the C and the environment, bytecode and packages.
.venv/bin/python:
	@test -n "$(PYTHON)" || { echo "Python 3.11 or newer is needed (PYTHON=... names it)"; exit 1; }
	@$(QUIETLY) "making .venv, and compiling what is in C" sh -c \
		'$(PYTHON) tools/compile.py --native & $(PYTHON) -m venv .venv; made=$$?; wait; exit $$made' 2>/dev/null || { \
		rm -rf .venv; test "$$(id -u)" = 0 && \
		$(QUIETLY) "installing python3-venv" sh -c 'apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q python3-venv' && \
		$(PYTHON) -m venv .venv; } || \
		{ echo "cannot make .venv: install Python's venv module (Debian: python3-venv)"; exit 1; }

# The distribution was called faunadb: what is installed under that name goes, or it would take the new one's files with it later.
.venv/.installed: pyproject.toml setup.py | .venv/bin/python
	@if grep -qs fauna.cli .venv/lib/python3*/site-packages/faunadb-*/entry_points.txt; then \
		$(BIN)/python -m pip uninstall --quiet --yes faunadb; rm -rf src/faunadb.egg-info; fi
	@$(QUIETLY) "installing FaunaDB in .venv" sh -c '$(BIN)/python -m compileall -q src/fauna & \
		$(BIN)/python -m pip install --disable-pip-version-check --no-compile --editable .; made=$$?; wait; exit $$made'
	@touch $@

# What runs from its sources runs from those that are there: modules compiled from older ones go.
.PHONY: .venv/.sources .venv/.native
.venv/.sources: .venv/.native
	@$(BIN)/python tools/compile.py --remove-old

# What is in C, compiled again when it has changed: a few seconds.
.venv/.native: .venv/.installed
	@$(BIN)/python tools/compile.py --native

# The hot path, compiled; FAUNA_COMPILE=0 leaves it out.  (Its files are asked for only where they matter.)
.SECONDEXPANSION:
.venv/.compiled: .venv/.installed tools/compile.py $$(shell $$(PYTHON) tools/compile.py --list 2>/dev/null)
	@test "$(FAUNA_COMPILE)" = 0 || { PYTHON=$(BIN)/python tools/system_packages.sh compile; $(PIP) --editable '.[compile]'; }
	@$(BIN)/python tools/compile.py
	@touch $@

.venv/.tests: .venv/.compiled .venv/.native pyproject.toml tools/system_packages.sh tests/drivers/node/package.json clients/node/package.json
	@PYTHON=$(BIN)/python tools/system_packages.sh test
	@$(PIP) --editable '.[test]'
	@$(PIP) --editable '.[native]' 2>/dev/null || echo "mysqlclient could not be compiled: its tests are skipped"
	@if command -v npm >/dev/null; then for each in tests/drivers/node clients/node; do \
		(cd $$each && npm install --silent --no-audit --no-fund --no-package-lock >/dev/null) || \
		echo "what $$each needs could not be installed: its tests are skipped"; done; fi
	@touch $@

.venv/.bench: .venv/.compiled .venv/.native pyproject.toml tools/system_packages.sh
	@PYTHON=$(BIN)/python tools/system_packages.sh bench
	@touch $@

.venv/.dev: .venv/.installed pyproject.toml
	@$(PIP) --editable '.[dev]'
	@touch $@
