#!/usr/bin/env bash
# Installs the programs that tests/deploy needs besides podman, and prints the directory that holds them:
#
#   helm, docker-compose   from conda-forge; needs micromamba
#   promtool               from Debian's prometheus, unpacked instead of installed so that no server starts; needs apt-get
#   kubernetes-validate    from PyPI
#
# They go into a cache directory.  A program that cannot be installed is named, and its tests are skipped.
set -u

tools=${XDG_CACHE_HOME:-$HOME/.cache}/faunadb-deploy-tools
mkdir -p "$tools/bin" && cd "$tools" || exit 1

from_conda() { # PROGRAM PACKAGE
  micromamba create --yes --quiet --prefix "$tools/$1" --override-channels --channel conda-forge "$2" && ln -s "../$1/bin/$1" bin
}

from_debian() { # PROGRAM PACKAGE
  apt-get download "$2" && dpkg-deb --extract "$2"_*.deb "$1" && rm "$2"_*.deb && ln -s "../$1/usr/bin/$1" bin
}

from_pypi() { # PROGRAM PACKAGE
  python3 -m venv "$1" && "$1/bin/pip" install --quiet "$2" && ln -s "../$1/bin/$1" bin
}

need() { # SOURCE PROGRAM PACKAGE
  [ -x "bin/$2" ] || command -v "$2" >/dev/null || "$@" >"$2.log" 2>&1 ||
    echo "$2 could not be installed, so its tests are skipped: $(tail -n 1 "$2.log")" >&2
}

need from_conda helm kubernetes-helm
need from_conda docker-compose docker-compose
need from_debian promtool prometheus
need from_pypi kubernetes-validate kubernetes-validate
echo "$tools/bin"
