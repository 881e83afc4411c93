#!/usr/bin/env bash
# Runs a command and prints its latest output line every few seconds.  The full output is printed only if it fails.
#
#     tools/quietly.sh "installing FaunaDB" .venv/bin/python -m pip install .
set -u

what=$1
shift
log=$(mktemp)
trap 'rm -f "$log"' EXIT
echo "$what"
"$@" >"$log" 2>&1 &
command=$!
started=$SECONDS
while sleep 2 && kill -0 "$command" 2>/dev/null; do
  # Drop non-ASCII bytes: truncation could split a multibyte character.
  printf '  %3d s  %.100s\n' "$((SECONDS - started))" "$(tail -n 1 "$log" | LC_ALL=C tr -cd ' -~')"
done &
ticker=$!
wait "$command"
status=$?
kill "$ticker" 2>/dev/null
wait "$ticker" 2>/dev/null
if [ "$status" != 0 ]; then
  cat "$log" >&2
else
  echo "  done in $((SECONDS - started)) s"
fi
exit "$status"
