"""Tests of the web console, most of them in headless Chromium against real servers.

They need Playwright and a Chromium on the PATH (or in FAUNA_TEST_CHROMIUM), and are skipped without them. Every test
also fails on an error in the browser's console, a violation of the Content-Security-Policy and a request to another host.
With FAUNA_TEST_SCREENSHOTS set to a directory, the tests save their screenshots there.
"""
