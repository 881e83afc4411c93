"""The OpenAPI 3.1 document, generated from the table of operations."""

from __future__ import annotations

import inspect
from collections.abc import Sequence
from typing import Any, Final

import msgspec

from fauna.settings import VERSION
from fauna.web.api.calls import Operation
from fauna.web.api.documents import Failure

_JSON: Final = "application/json"
_ABOUT: Final = (
    "Every operation runs SQL as the logged-in account. With a cookie, every request other than GET needs the header "
    "X-CSRF-Token with the `csrf` value of /api/me."
)


def document(operations: Sequence[Operation], cookie_name: str) -> dict[str, Any]:
    types = list(dict.fromkeys(kind for each in operations for kind in (Failure, each.answer, each.body, each.query) if kind))
    found, components = msgspec.json.schema_components(types, ref_template="#/components/schemas/{name}")
    schemas = dict(zip(types, found, strict=True))
    paths: dict[str, dict[str, Any]] = {}
    for each in operations:
        paths.setdefault(each.path, {})[each.method.lower()] = _operation(each, schemas, components)
    schemes = {
        "token": {"type": "http", "scheme": "bearer"},
        "password": {"type": "http", "scheme": "basic"},
        "cookie": {"type": "apiKey", "in": "cookie", "name": cookie_name},
    }
    return {
        "openapi": "3.1.0",
        "info": {"title": "FaunaDB", "version": VERSION, "description": _ABOUT},
        "security": [{name: []} for name in schemes],
        "paths": paths,
        "components": {"schemas": components, "securitySchemes": schemes},
    }


def _operation(operation: Operation, schemas: dict[Any, Any], components: dict[str, Any]) -> dict[str, Any]:
    answer = {_JSON: {"schema": schemas[operation.answer]}} if operation.answer else {"text/event-stream": {}}
    failure = {"description": "An error.", "content": {_JSON: {"schema": schemas[Failure]}}}
    summary, _, details = (inspect.getdoc(operation.handler) or "").partition("\n\n")
    found: dict[str, Any] = {
        "operationId": operation.handler.__name__,
        "summary": summary,
        "parameters": _parameters(operation, components),
        "responses": {str(operation.status): {"description": "Success.", "content": answer}, "4XX": failure, "503": failure},
    }
    if details:
        found["description"] = details
    if operation.public:
        found["security"] = []
    if operation.body is bytes:
        file = {"schema": {"type": "string", "format": "binary"}}
        found["requestBody"] = {"required": True, "content": {"application/octet-stream": file}}
    elif operation.body is not None:
        required = bool(components[operation.body.__name__]["required"])
        found["requestBody"] = {"required": required, "content": {_JSON: {"schema": schemas[operation.body]}}}
    return found


def _parameters(operation: Operation, components: dict[str, Any]) -> list[dict[str, Any]]:
    if operation.query is None:
        return [{"name": "id", "in": "path", "required": True, "schema": {"type": "string"}}] if "{" in operation.path else []
    described = components[operation.query.__name__]
    return [
        {"name": name, "in": "query", "required": name in described["required"], "schema": schema.get("anyOf", [schema])[0]}
        for name, schema in described["properties"].items()
    ]
