#!/opt/faunadb/bin/python -IS
"""The health check of a container: exits with status 0 if the FaunaDB process in it answers 200 at /readyz."""

import http.client
import os
import ssl
import sys

tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE  # the request has no secret and stays in the container
connection = http.client.HTTPSConnection("127.0.0.1", int(os.environ.get("FAUNADB_HTTP_PORT", "8443")), context=tls, timeout=4)
try:
    connection.request("GET", "/readyz")
    response = connection.getresponse()
    print(response.read().decode().strip())
except (OSError, http.client.HTTPException) as problem:
    sys.exit(f"no answer from /readyz: {problem}")
sys.exit(response.status != 200)
