#!/usr/bin/env bash
# Installs the system packages for a purpose: `compile` for tools/compile.py, `test`, `bench`, or `apps` for phpMyAdmin,
# ZooKeeper and other programs that the tests use if they are installed, or `containers` for podman.
#
# As root on a machine with apt-get: installs what is missing (and updates the package lists only if that fails).
# For `compile`, which FaunaDB cannot run without, it also uses sudo if that asks for no password.
# Otherwise: lists the missing packages; steps and tests that need them are skipped.  Never fails.
set -u

# program or file -> Debian package
missing=()
need() { # need "PACKAGE ..." TEST...
  local packages=$1
  shift
  "$@" >/dev/null 2>&1 || missing+=($packages)
}
have() { PATH="$PATH:/usr/sbin:/sbin" command -v "$1"; }

purpose=${1:-test}
if [ "$purpose" = apps ]; then
  # php-cgi and micro-httpd satisfy these packages' dependency on Apache, which would start a server of its own.
  need "php-cli php-cgi php-mysql php micro-httpd" eval 'php -m | grep -q mysqli'
  need mediawiki test -e /usr/share/mediawiki/index.php
  need adminer test -e /usr/share/adminer/adminer.php
  need "phpmyadmin dbconfig-no-thanks" test -e /usr/share/phpmyadmin/index.php
  need "zookeeper default-jre-headless" test -e /usr/share/java/zookeeper.jar
  need "roundcube-core roundcube-mysql dbconfig-no-thanks" test -e /usr/share/roundcube/index.php
  need "redmine redmine-mysql dbconfig-no-thanks" test -e /usr/share/doc/redmine-mysql
  need dovecot-imapd have dovecot
  need "wordpress wordpress-theme-twentytwentythree" test -e /usr/share/wordpress/wp-login.php
elif [ "$purpose" = containers ]; then
  need "podman runc netavark aardvark-dns catatonit" eval 'have podman && have runc && test -e /usr/lib/podman/aardvark-dns'
  need mmdebstrap have mmdebstrap
  need iproute2 have ip
  need iptables have iptables
elif [ "$purpose" != bench ]; then
  need "gcc libc6-dev" eval 'echo "#include <stdlib.h>" | ${CC:-cc} -E -'
  python=${PYTHON:-python3}
  need "$("$python" -c 'import sys; print("python%d.%d-dev" % sys.version_info[:2])')" \
    "$python" -c 'import os, sysconfig; assert os.path.exists(sysconfig.get_path("include") + "/Python.h")'
fi
if [ "$purpose" = test ] || [ "$purpose" = bench ]; then
  need mariadb-server have mariadbd
  need mariadb-client have mariadb-dump
fi
if [ "$purpose" = bench ]; then
  need sysbench have sysbench
  need mariadb-plugin-spider eval 'ls /usr/lib*/mysql/plugin/ha_spider.so /usr/lib/*/*/plugin/ha_spider.so 2>/dev/null | grep -q .'
fi
if [ "$purpose" = test ]; then
  need mariadb-backup have mariadb-backup
  need etcd-server have etcd
  need haproxy have haproxy
  need percona-toolkit have pt-online-schema-change
  need chromium have chromium
  need default-libmysqlclient-dev eval 'have mariadb_config || have mysql_config'
  need pkg-config have pkg-config
fi

[ ${#missing[@]} -eq 0 ] && exit 0
sudo=
[ "$(id -u)" != 0 ] && [ "$purpose" = compile ] && have apt-get >/dev/null && sudo -n true 2>/dev/null && sudo="sudo -n"
if { [ "$(id -u)" = 0 ] || [ -n "$sudo" ]; } && have apt-get >/dev/null; then
  echo "installing packages for $purpose with ${sudo:+sudo }apt-get: ${missing[*]}"
  apt() { $sudo env DEBIAN_FRONTEND=noninteractive apt-get "$@"; }
  # A package must not start servers of its own; the tests start private ones.
  install() { apt install -y -q --no-install-recommends "${missing[@]}" >/dev/null 2>&1; }
  install || { apt update -q >/dev/null 2>&1; install; } || echo "could not install all of: ${missing[*]}"
elif [ "$purpose" != compile ]; then # tools/compile.py names what it needs
  echo "continuing without these packages: ${missing[*]}"
fi
exit 0
