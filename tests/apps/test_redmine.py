"""Debian's Redmine with `innodb_snapshot_isolation` off: migrated, then three threads add subtasks to one issue."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.apps import programs
from tests.harness import Server

pytestmark = pytest.mark.long
ROUNDS = 10
SOURCE = Path("/usr/share/redmine")
# Without a configuration.yml Redmine sends no mail.
DATABASE = """
production: {{adapter: mysql2, host: "{host}", port: {port}, username: root, password: "{password}", database: redmine, encoding: utf8mb4}}
"""
SUBTASKS = """
Setting.notified_events = []
author = User.find_by!(login: "admin")
project = Project.create!(name: "Shop", identifier: "shop-#{Project.count}")
common = {project_id: project.id, tracker_id: Tracker.first.id, author_id: author.id}
trees = Array.new(Integer(ARGV[0])) do
  parent = Issue.create!(subject: "Open the shop", **common)
  errors = Queue.new
  3.times.map do |thread|
    Thread.new do
      4.times do |number|
        Issue.create!(subject: "Step #{thread}.#{number}", parent_issue_id: parent.id, **common)
      rescue ActiveRecord::ActiveRecordError => error
        errors << error.class.name
      end
    ensure
      Issue.connection_pool.release_connection
    end
  end.each(&:join)
  {
    errors: Array.new(errors.size) { errors.pop },
    parent: Issue.where(id: parent.id).pick(:lft, :rgt),
    children: Issue.where(parent_id: parent.id, root_id: parent.id).order(:lft).pluck(:lft, :rgt),
  }
end
puts trees.to_json
"""


@pytest.fixture
def redmine(server: Server) -> Iterator[programs.Home]:
    """A copy of the installed files with an instance of its own, migrated and with Redmine's default trackers and roles."""
    if not (SOURCE / "Gemfile").exists() or not Path("/usr/share/doc/redmine-mysql").exists():
        pytest.skip("Redmine is not installed (Debian: redmine redmine-mysql)")
    with programs.home(SOURCE / "bin") as home, server.database("redmine"):
        system_links = shutil.ignore_patterns("instances", "Gemfile.lock", "database.yml")
        shutil.copytree(SOURCE, home.directory, symlinks=True, ignore=system_links, dirs_exist_ok=True)
        home.environment |= {"RAILS_ENV": "production", "SECRET_KEY_BASE": "test" * 16}
        home.write(
            "instances/default/config/database.yml", DATABASE.format(host=server.host, port=server.port, password=server.password)
        )
        home.write("instances/default/log/production.log", "")
        home.write("Gemfile.local", 'gem "mysql2"\n')  # the Gemfile looks for adapters in the system's instances only
        home.write("subtasks.rb", SUBTASKS)
        home.run("ruby", "bin/rake", "db:migrate")
        home.run("ruby", "bin/rake", "redmine:load_default_data", "REDMINE_LANG=en")
        yield home


def add_subtasks(redmine: programs.Home) -> Any:
    """Return, for each of ROUNDS issues, the errors and the nested-set bounds of the issue and its subtasks."""
    return json.loads(redmine.run("ruby", "bin/rails", "runner", "subtasks.rb", str(ROUNDS)).splitlines()[-1])


def test_parallel_subtasks(redmine: programs.Home, server: Server) -> None:
    with programs.snapshot_isolation(server, "OFF"):
        trees = add_subtasks(redmine)
    assert trees == [{"errors": [], "parent": [1, 26], "children": [[left, left + 1] for left in range(2, 26, 2)]}] * ROUNDS
