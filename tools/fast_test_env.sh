#!/usr/bin/env bash
# Runs a test command with its temporary files in memory and without the system's certificate bundle.
set -u

# Temporary files go to memory, because creating and syncing thousands of databases is slow on a disk. Crash tests kill
# processes, not the machine, so they find the same files. A TMPDIR that the caller has set is kept.
memory=/dev/shm
needed_kib=$((6 * 1024 * 1024))
free_kib=$(df -Pk $memory 2>/dev/null | awk 'NR == 2 {print $4}')
if [ -z "${TMPDIR:-}" ] && [ "${free_kib:-0}" -ge $needed_kib ] && ! grep -qs " $memory .*noexec" /proc/mounts &&
  directory=$(mktemp -d $memory/XXX); then # a short name, because socket paths are limited
  trap 'rm -rf "$directory"' EXIT
  chmod 1777 "$directory" # test servers run as other users
  export TMPDIR=$directory
fi

# Drivers parse the system's certificate bundle for every connection, which takes 0.1 s. No test server needs it.
SSL_CERT_FILE=/dev/null "$@"
