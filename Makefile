# Development tasks. Everything is installed in .venv, which is created if it is missing and updated when pyproject.toml changes.

# Use the version in .python-version, or else a later one. Each candidate is run, because a version manager's shim may fail.
# Symbolic links are resolved, because the tests' unprivileged servers cannot follow one through a home directory.
ifndef PYTHON
REAL_PATH := import os, sys; sys.exit(1) if sys.version_info < (3, 14) else print(os.path.realpath(sys.executable))
PYTHON := $(shell for p in "python$$(cat .python-version)" python3 python3.15; do \
	"$$p" -c '$(REAL_PATH)' 2>/dev/null && break; done)
endif
BIN := .venv/bin
PIP := $(BIN)/python -m pip install --quiet --disable-pip-version-check
# Runs a command and shows its latest output line every few seconds.
QUIETLY := tools/quietly.sh
# Plugins are named, because pytest rewrites every module of a package whose plugin it discovers, and FaunaDB has one.
PYTEST := $(BIN)/python -m pytest --disable-plugin-autoload -p xdist -p timeout -p hypothesispytest
# Three workers for two processors, because tests spend a third of their time waiting for servers. The tests of a file stay
# in one worker, because they share its servers. Files run in name order, so the short unit tests come last.
# A worker that tests/watchdog.py has ended is not replaced, because its successor would run the same test again.
PROCESSORS := $(shell getconf _NPROCESSORS_ONLN 2>/dev/null || echo 2)
PARALLEL := --numprocesses $(shell expr $(PROCESSORS) '*' 3 / 2) --maxprocesses 8 --dist loadfile --no-loadscope-reorder \
	--max-worker-restart 0
SHORT_TESTS := tools/fast_test_env.sh $(PYTEST) $(PARALLEL) -m "not long"
# The tests start hundreds of servers: without bytecode each would compile all modules again.
unexport PYTHONDONTWRITEBYTECODE
QUICK := tests/unit tests/golden/test_scripts.py
DATA ?= faunadb-data
PORT ?= 3306

.DEFAULT_GOAL := help
.PHONY: help demo install serve test test-quick test-long durations bench check format docs clean

help: ## list the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## / {printf "  make %-10s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

demo: .venv/.native ## run the blog, shop, inventory and ledger scenarios on a fresh server
	$(BIN)/faunadb demo

install: .venv/.native ## install FaunaDB in .venv
	@echo "installed: $(BIN)/faunadb"

serve: .venv/.native ## run a server (DATA=directory PORT=number)
	$(BIN)/faunadb serve --data $(DATA) --port $(PORT)

test: .venv/.tests ## run every test except the long ones
	$(SHORT_TESTS) $(ARGS)

test-quick: .venv/.tests ## run the unit tests and golden scripts that are quick
	$(SHORT_TESTS) --quick $(QUICK) $(ARGS)

test-long: .venv/.tests ## also run the long tests: compliance suites, crashes, fuzzing, other server releases
	tools/system_packages.sh containers
	PATH="$$PATH:$$(tools/deploy_tools.sh)" FAUNA_TEST_FULL=1 FAUNA_TEST_FORK=0 FAUNA_TEST_SERVERS="$$(tools/test_servers.sh)" \
		$(PYTEST) $(ARGS)

durations: .venv/.tests ## run the tests of `make test` and record how long they take
	$(SHORT_TESTS) --record-durations

bench: .venv/.bench ## compare speed with MariaDB and write docs/benchmarks.md (ARGS=--quick: two minutes)
	$(BIN)/python -m bench $(ARGS)

check: .venv/.dev .venv/.console ## check formatting, lint and check types
	$(BIN)/ruff format --check src tests bench tools examples setup.py
	$(BIN)/ruff check .
	$(BIN)/mypy
	clients/console/node_modules/.bin/oxlint
	cd clients/console && npm run --silent check

format: .venv/.dev ## format all Python code
	$(BIN)/ruff format src tests bench tools examples setup.py

docs: .venv/.tests ## regenerate the reference pages that come from code
	$(BIN)/python -m fauna.settings > docs/reference/settings.md
	$(BIN)/python -m tests.golden.compatibility > docs/reference/compatibility.md

clean: ## remove the files that these targets created
	find src -name '*.so' -delete
	rm -rf .venv build dist .pytest_cache .mypy_cache .ruff_cache tests/drivers/node/node_modules clients/*/node_modules clients/node/LICENSE

# --- stamp files: each records that a step ran after its inputs last changed ---------------------------------------

# Independent steps run in parallel: the C extension with the environment, and the bytecode with the packages.
.venv/bin/python:
	@test -n "$(PYTHON)" || { echo "Python 3.14 or newer is needed (PYTHON=... names it)"; exit 1; }
	@PYTHON=$(PYTHON) tools/system_packages.sh compile
	@$(QUIETLY) "creating .venv and compiling the C extension" sh -c \
		'$(PYTHON) tools/compile.py --native & $(PYTHON) -m venv .venv; made=$$?; wait; exit $$made' 2>/dev/null || { \
		rm -rf .venv; test "$$(id -u)" = 0 && \
		$(QUIETLY) "installing python3-venv" sh -c 'apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q python3-venv' && \
		$(PYTHON) -m venv .venv; } || \
		{ echo "cannot make .venv: install Python's venv module (Debian: python3-venv)"; exit 1; }

.venv/.installed: pyproject.toml setup.py | .venv/bin/python
	@$(BIN)/python tools/compile.py --native
	@$(QUIETLY) "installing FaunaDB in .venv" sh -c '$(BIN)/python -m compileall -q src/fauna & \
		$(BIN)/python -m pip install --disable-pip-version-check --no-compile --editable .; made=$$?; wait; exit $$made'
	@touch $@

# Recompile the C extension if it has changed, which takes a few seconds.
.PHONY: .venv/.native
.venv/.native: .venv/.installed
	@$(BIN)/python tools/compile.py --native

.venv/.tests: .venv/.installed pyproject.toml tools/system_packages.sh tests/drivers/node/package.json clients/node/package.json | .venv/.native
	@PYTHON=$(BIN)/python tools/system_packages.sh test
	@tools/test_servers.sh seaweedfs >/dev/null || true
	@$(PIP) --no-compile --editable '.[test]'
	@$(PIP) --editable '.[native]' 2>/dev/null || echo "mysqlclient could not be compiled: its tests are skipped"
	@if command -v npm >/dev/null; then for each in tests/drivers/node clients/node; do \
		(cd $$each && npm install --silent --no-audit --no-fund --no-package-lock >/dev/null) || \
		echo "the dependencies of $$each could not be installed: its tests are skipped"; done; fi
	@touch $@

.venv/.bench: pyproject.toml tools/system_packages.sh | .venv/.native
	@PYTHON=$(BIN)/python tools/system_packages.sh bench
	@touch $@

.venv/.console: clients/console/package-lock.json | .venv/bin/python
	@cd clients/console && npm ci --silent --ignore-scripts --no-audit --no-fund --prefer-offline
	@touch $@

.venv/.dev: .venv/.installed pyproject.toml
	@$(PIP) --editable '.[dev]'
	@touch $@
