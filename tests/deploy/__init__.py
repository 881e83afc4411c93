"""Tests of the files in deploy/. Those that need podman, helm, systemd-analyze or promtool are long."""
