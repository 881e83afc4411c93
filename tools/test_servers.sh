#!/usr/bin/env bash
# Installs the servers that tests and benchmarks run against, and prints the directory that holds them:
#
#   mysql84/bin, mysql9/bin   MySQL 8.4 and 9 from conda-forge; needs micromamba
#   seaweedfs/bin             SeaweedFS, an S3-compatible server, from conda-forge; `make test` installs this one
#   litestream/bin            Litestream from conda-forge, for bench/backups.py; only if it is named
#   mariadb118/bin            MariaDB 11.8 from Debian 13; needs apt-get and Debian's archive keyring
#
# The directory is FAUNA_TEST_SERVERS, or a cache directory.  Nothing outside it and micromamba's package cache changes.
# The Debian mirror is FAUNA_DEBIAN_MIRROR, or the one that apt uses on this machine.
# Arguments select servers; the default is all.  A server that cannot be installed is named, and its tests are skipped.
set -uo pipefail

if [ "$(id -u)" = 0 ]; then
  cache=/var/cache # the servers run as an unprivileged user, who cannot enter root's home
else
  cache=${XDG_CACHE_HOME:-$HOME/.cache}
fi
servers=$(realpath -m "${FAUNA_TEST_SERVERS:-$cache/faunadb-test-servers}")
umask 022

from_conda() { # DIRECTORY PACKAGE...
  micromamba create --yes --quiet --prefix "$1" --override-channels --channel conda-forge "${@:2}"
}

# Downloads packages of Debian 13 and their dependencies, with apt's signature checks and with state of its own.
download_debian_13() { # DIRECTORY PACKAGE...
  local state=$1 mirror=${FAUNA_DEBIAN_MIRROR:-}
  shift
  [ -n "$mirror" ] || mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [ -n "$mirror" ] || { echo "apt knows no Debian mirror: run apt-get update, or set FAUNA_DEBIAN_MIRROR"; return 1; }
  mkdir -p "$state"/{lists/partial,archives/partial,empty}
  touch "$state/status"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >"$state/sources.list"
  # The machine's proxy settings apply.  Its hooks do not: they act on the machine's own lists and cache.
  cat >"$state/apt.conf" <<CONF
#clear APT::Update;
Dir::State "$state"; Dir::State::status "$state/status"; Dir::Cache "$state"; Dir::Log "$state";
Dir::Etc::SourceList "$state/sources.list"; Dir::Etc::SourceParts "$state/empty"; Dir::Etc::PreferencesParts "$state/empty";
Acquire::Languages "none";
CONF
  apt-get -q -c "$state/apt.conf" update --error-on=any
  apt-get -q -c "$state/apt.conf" install --yes --download-only --no-install-recommends "$@"
}

# Unpacks MariaDB with Debian 13's C library, and points its programs at that library and its loader.
install_mariadb() { # DIRECTORY
  local root=$1/root package loader libraries program name
  download_debian_13 "$1/apt" 'mariadb-server=1:11.8*' mariadb-client mariadb-backup patchelf
  for package in "$1"/apt/archives/*.deb; do dpkg-deb --extract "$package" "$root"; done
  loader=$(find "$root/usr/lib" -type f -name 'ld-linux*' -print -quit)
  libraries=$(dirname "$loader")
  mkdir "$1/bin"
  for program in "$root"/usr/{bin,sbin}/{maria*,mbstream,my_print_defaults,resolveip}; do
    [ -f "$program" ] && [ ! -L "$program" ] && [ "$(head -c 4 "$program")" = $'\x7fELF' ] || continue
    "$loader" --library-path "$libraries" "$root/usr/bin/patchelf" --set-interpreter "$loader" "$program"
    "$loader" --library-path "$libraries" "$root/usr/bin/patchelf" --force-rpath --set-rpath "$libraries" "$program"
  done
  for name in mariadb mariadb-{admin,backup,binlog,check,dump,upgrade} mbstream; do
    wrap "$1/bin/$name" "$root" "$root/usr/bin/$name"
  done
  wrap "$1/bin/mariadbd" "$root" "$root/usr/sbin/mariadbd"
  wrap "$1/bin/mariadb-install-db" "$root" "$root/usr/bin/mariadb-install-db" "--basedir=$root/usr"
  "$1/bin/mariadbd" --no-defaults --version
  rm -r "$1/apt"
}

wrap() { # SCRIPT ROOT PROGRAM [LAST_ARGUMENT]
  cat >"$1" <<SCRIPT
#!/bin/sh
export MY_BASEDIR_VERSION='$2/usr' OPENSSL_MODULES='$(find "$2/usr/lib" -name ossl-modules -print -quit)'
exec '$3' "\$@" ${4:+"'$4'"}
SCRIPT
  chmod +x "$1"
}

install_server() { # NAME
  case $1 in
    mysql84) from_conda "$servers/$1" mysql-server=8.4 mysql-client=8.4 ;;
    mysql9) from_conda "$servers/$1" mysql-server=9 mysql-client=9 ;;
    seaweedfs) from_conda "$servers/$1" 'seaweedfs>=4.18' ;; # earlier releases do not make a conditional write atomic
    litestream) from_conda "$servers/$1" litestream ;;
    mariadb118) install_mariadb "$servers/$1" ;;
  esac
}

mkdir -p "$servers" || exit 1
[ $# -gt 0 ] || set -- mysql84 mysql9 mariadb118 seaweedfs
for name in "$@"; do
  case $name in
    mysql84 | mysql9 | mariadb118 | seaweedfs | litestream) ;;
    *) echo "unknown server '$name': choose from mysql84, mysql9, mariadb118, seaweedfs and litestream" >&2 && exit 2 ;;
  esac
  [ ! -e "$servers/$name/.complete" ] || continue
  echo "installing $name in $servers" >&2
  rm -rf "${servers:?}/$name"
  # `set -e` has no effect inside a condition, so the status is tested afterwards.
  (set -e; install_server "$name"; touch "$servers/$name/.complete") >"$servers/$name.log" 2>&1
  if [ $? -ne 0 ]; then
    echo "$name could not be installed, so its tests are skipped: $(tail -n 1 "$servers/$name.log")" >&2
    rm -rf "${servers:?}/$name"
  fi
done
echo "$servers"
