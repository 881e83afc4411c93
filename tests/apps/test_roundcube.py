"""Roundcube: reading mail from Dovecot, and storing addresses and settings."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.apps.browser import Browser, Page
from tests.apps.imap import mailboxes
from tests.apps.php import Site, needs, site
from tests.harness import Server

pytestmark = pytest.mark.long
ROUNDCUBE = Path("/usr/share/roundcube")
CONFIG = Path("/etc/roundcube")
SCHEMA = ROUNDCUBE / "SQL/mysql.initial.sql"
PASSWORD = "Mail-pass-1"
SETTINGS = """<?php
$config['db_dsnw'] = 'mysql://mailer:%s@%s:%d/mail';
$config['imap_host'] = '127.0.0.1:%d';
$config['des_key'] = '0123456789abcdef01234567';
$config['log_dir'] = '{directory}/logs/';
$config['temp_dir'] = '{directory}';
$config['plugins'] = [];
$config['skin'] = 'elastic';
$config['imap_cache'] = 'db';
$config['messages_cache'] = 'db';
"""


@pytest.fixture
def webmail(server: Server) -> Iterator[Site]:
    """Serve Roundcube, with tables created from its own schema file."""
    needs("roundcube-core", str(SCHEMA), str(CONFIG / "defaults.inc.php"))
    with mailboxes(PASSWORD) as port, server.database("mail"):
        with server.connect(database="mail") as connection, connection.cursor() as cursor:
            for statement in re.sub(r"(?m)^\s*(--.*)?\n", "", SCHEMA.read_text()).split(";\n"):
                if statement.strip():
                    cursor.execute(statement)
            connection.commit()
        server.query("DROP USER IF EXISTS mailer")
        server.query(f"CREATE USER mailer IDENTIFIED BY '{PASSWORD}'")
        server.query("GRANT SELECT, INSERT, UPDATE, DELETE ON mail.* TO mailer")
        start = (ROUNDCUBE / "index.php").read_text().replace("<?php", "<?php define('INSTALL_PATH', __DIR__ . '/');", 1)
        files = {
            "index.php": start,
            "config/config.inc.php": SETTINGS % (PASSWORD, server.host, server.port, port),
            "config/defaults.inc.php": (CONFIG / "defaults.inc.php").read_text(),
            "config/mimetypes.php": (CONFIG / "mimetypes.php").read_text(),
            "../logs/errors.log": "",
        }
        with site(ROUNDCUBE, files) as found:
            yield found
            assert (found.directory / "logs/errors.log").read_text() == ""
        server.query("DROP USER mailer")


def test_addresses_and_settings(webmail: Site, server: Server) -> None:
    browser = Browser(webmail.url)
    login = browser.get("")
    home = browser.submit(login, login.form("_user", "_pass"), {"_user": "ann@example.org", "_pass": PASSWORD})
    assert "Inbox" in home.text or "INBOX" in home.html
    assert server.query("SELECT username, language FROM mail.users") == (("ann@example.org", "en_US"),)
    assert server.query("SELECT email FROM mail.identities") == (("ann@example.org",),)

    for name, address in (("Bob Brown", "bob@example.org"), ("Zoë Żak", "zoe@example.org")):
        form = browser.get("?_task=addressbook&_action=add&_source=0&_framed=1")
        first, surname = name.split()
        saved = {"_firstname": first, "_surname": surname, "_name": name, "_email[]": address, "_subtype_email[]": "home"}
        assert "error" not in _told(browser.submit(form, form.form("_firstname"), saved))
    assert server.query("SELECT name, email FROM mail.contacts ORDER BY name") == (
        ("Bob Brown", "bob@example.org"),
        ("Zoë Żak", "zoe@example.org"),
    )
    assert "Zo" in browser.get("?_task=addressbook&_action=list&_source=0&_remote=1").html
    found = browser.get("?_task=addressbook&_action=search&_source=0&_q=brown&_headers=name%2Cemail&_remote=1").html
    assert "Bob Brown" in found and "zoe@" not in found

    form = browser.get("?_task=settings&_action=edit-prefs&_section=general&_framed=1")
    browser.submit(form, form.form("_timezone"), {"_timezone": "Europe/Berlin"})
    assert "Europe/Berlin" in str(server.query("SELECT preferences FROM mail.users"))


def _told(page: Page) -> str:
    return " ".join(re.findall(r"display_message\((.*?)\)", page.html))
