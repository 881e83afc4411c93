#!/usr/bin/env bash
# Builds the wheel into dist as the README says, installs it in a new environment outside the checkout, and runs the demo there.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
root=$PWD
rm -rf dist build/lib.*
.venv/bin/pip wheel --quiet --no-deps --wheel-dir dist .
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
cd "$place"
unset PYTHONPATH
"$root/.venv/bin/python" -m venv environment
environment/bin/pip install --quiet "$root"/dist/faunasql-*.whl
environment/bin/faunadb demo
