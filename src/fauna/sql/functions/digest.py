"""Checksums, encryption and compression."""

from __future__ import annotations

import hashlib
import secrets
import zlib
from collections.abc import Callable, Sequence
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final

from fauna.catalog.mariadb_partitions import KEY_HASH
from fauna.plan.context import current
from fauna.sql.convert.modes import report
from fauna.sql.functions.numeric import Random
from fauna.sql.functions.registry import Arg, ArgInfo, Function, register
from fauna.sql.functions.results import (
    BLOB_WIDTH,
    bytes_of,
    bytes_per_char,
    constant_int,
    fixed,
    octets,
    string_type,
    text_of,
    width,
)
from fauna.sqltypes import Kind, SqlType

if TYPE_CHECKING:
    from cryptography.hazmat.primitives.ciphers import Cipher, modes

_B: Final = (Arg.BYTES,)
_SHA2: Final = {0: hashlib.sha256, 224: hashlib.sha224, 256: hashlib.sha256, 384: hashlib.sha384, 512: hashlib.sha512}
_UINT32: Final = 0xFFFF_FFFF
_CASTAGNOLI: Final = 0x82F63B78  # the polynomial of CRC-32C, reflected
RANDOM_BYTES_MAX: Final = 1024
UNCOMPRESSED_MASK: Final = 0x3FFF_FFFF


def _sha2(data: bytes | None, bits: int | None) -> str | None:
    """Compute SHA2. A NULL length counts as 0, which means 256."""
    if data is None:
        return None
    make = _SHA2.get(bits or 0)
    if make is None:
        current().warn("WRONG_PARAMETERS_TO_NATIVE_FCT", "sha2")
        return None
    return make(data).hexdigest()


def _sha2_rule(args: Sequence[ArgInfo]) -> SqlType:
    bits = constant_int(args[1])
    return string_type((bits or 256) // 4 if bits in _SHA2 else 128)


register(Function("MD5", _B, 1, 1, text_of(32), lambda data: hashlib.md5(data, usedforsecurity=False).hexdigest()))
register(Function("SHA1", _B, 1, 1, text_of(40), lambda data: hashlib.sha1(data, usedforsecurity=False).hexdigest()), "SHA")
register(Function("SHA2", (Arg.BYTES, Arg.INTEGER), 2, 2, _sha2_rule, _sha2, null_aware=True))


@cache
def _castagnoli_table() -> tuple[int, ...]:
    table = []
    for value in range(256):
        for _ in range(8):
            value = value >> 1 ^ (_CASTAGNOLI if value & 1 else 0)
        table.append(value)
    return tuple(table)


def _castagnoli(data: bytes, start: int) -> int:
    table, value = _castagnoli_table(), start ^ _UINT32
    for byte in data:
        value = table[value & 0xFF ^ byte] ^ value >> 8
    return value ^ _UINT32


def _register_checksum(name: str, compute: Callable[[bytes, int], int]) -> None:
    """Register NAME(data), and NAME(checksum, data), which continues an earlier checksum."""

    def call(*values: Any) -> int:
        return compute(values[-1], values[0] & _UINT32 if len(values) > 1 else 0)

    result = fixed(SqlType(Kind.INT, 10, unsigned=True))
    register(Function(name, _B, 1, 1, result, call, nullable=False))
    register(Function(f"{name}_CONTINUED", (Arg.INTEGER, Arg.BYTES), 2, 2, result, call, nullable=False))


_register_checksum("CRC32", zlib.crc32)
_register_checksum("CRC32C", _castagnoli)


def _key_hash(*values: bytes | None) -> int:
    """Return the number from which MariaDB derives a KEY partition. Its low 32 bits depend on no higher ones."""
    state, factor = 1, 4
    for value in values:
        if value is None:
            state = (state ^ (state << 1 | 1)) & _UINT32
        for byte in value or b"":
            state = (state ^ ((state & 63) + factor) * byte + (state << 8)) & _UINT32
            factor += 3
    return state


register(Function(KEY_HASH, _B, 1, None, fixed(SqlType(Kind.INT, 10, unsigned=True)), _key_hash, null_aware=True, nullable=False))

# --- AES --------------------------------------------------------------------------------------------------------


def _folded_key(key: bytes, size: int) -> bytes:
    folded = bytearray(size)
    for index, byte in enumerate(key):
        folded[index % size] ^= byte
    return bytes(folded)


def _cipher(key: bytes, mode_name: str, vector: bytes) -> Cipher[modes.CBC | modes.CTR | modes.ECB]:
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

    _, bits, mode = mode_name.lower().split("-")
    algorithm = algorithms.AES(_folded_key(key, int(bits) // 8))
    if mode == "cbc":
        return Cipher(algorithm, modes.CBC(vector[:16]))
    if mode == "ctr":
        return Cipher(algorithm, modes.CTR(vector[:16]))
    return Cipher(algorithm, modes.ECB())


def _mode_of(rest: Sequence[bytes | str]) -> tuple[str, bytes] | None:
    """Return (mode, initialisation vector) from the optional third argument and the session's mode; None: the vector is too
    short.
    """
    *vectors, mode = rest
    assert isinstance(mode, str)
    vector = vectors[0] if vectors else b""
    assert isinstance(vector, bytes)
    return None if not mode.endswith("ecb") and len(vector) < 16 else (mode, vector)


def _aes_encrypt(data: bytes, key: bytes, *rest: bytes | str) -> bytes | None:
    mode = _mode_of(rest)
    if mode is None:
        return None
    if not mode[0].endswith("ctr"):
        missing = 16 - len(data) % 16
        data += bytes([missing]) * missing
    encryptor = _cipher(key, *mode).encryptor()
    return encryptor.update(data) + encryptor.finalize()


def _aes_decrypt(data: bytes, key: bytes, *rest: bytes | str) -> bytes | None:
    mode = _mode_of(rest)
    if mode is None:
        return None
    stream = mode[0].endswith("ctr")
    if not stream and (not data or len(data) % 16):
        return None
    decryptor = _cipher(key, *mode).decryptor()
    plain = decryptor.update(data) + decryptor.finalize()
    if stream:
        return plain
    padding = plain[-1]
    if not 1 <= padding <= 16 or plain[-padding:] != bytes([padding]) * padding:
        return None
    return plain[:-padding]


_MODE: Final = ("block_encryption_mode",)
register(
    Function("AES_ENCRYPT", _B, 2, 3, lambda a: string_type(octets(a[0]) // 16 * 16 + 16, "binary"), _aes_encrypt, session=_MODE)
)
register(Function("AES_DECRYPT", _B, 2, 3, lambda a: string_type(octets(a[0]), "binary"), _aes_decrypt, session=_MODE))


def _random_bytes(count: int) -> bytes | None:
    return secrets.token_bytes(count) if 0 <= count <= RANDOM_BYTES_MAX else None


register(
    Function(
        "RANDOM_BYTES",
        (Arg.INTEGER,),
        1,
        1,
        lambda a: string_type(max(constant_int(a[0]) or 0, 0) if constant_int(a[0]) else 1024, "binary"),
        _random_bytes,
        deterministic=False,
    )
)

# --- passwords --------------------------------------------------------------------------------------------------


def _password(data: bytes | None) -> str:
    """Return mysql_native_password's stored form."""
    if not data:
        return ""
    inner = hashlib.sha1(data, usedforsecurity=False).digest()
    return "*" + hashlib.sha1(inner, usedforsecurity=False).hexdigest().upper()


def _old_password(data: bytes) -> str:
    if not data:
        return ""
    number, add, second = 1345345333, 7, 0x12345671
    for byte in data:
        if byte in b" \t":
            continue
        number ^= ((number & 63) + add) * byte + (number << 8) & 0xFFFF_FFFF_FFFF_FFFF
        second = second + ((second << 8) ^ number) & 0xFFFF_FFFF_FFFF_FFFF
        add += byte
    return f"{number & 0x7FFF_FFFF:08x}{second & 0x7FFF_FFFF:08x}"


register(Function("PASSWORD", _B, 1, 1, text_of(41), _password, null_aware=True))
register(Function("OLD_PASSWORD", _B, 1, 1, text_of(16), _old_password))

# --- compression ------------------------------------------------------------------------------------------------


def _compress(data: bytes) -> bytes:
    if not data:
        return b""
    packed = len(data).to_bytes(4, "little") + zlib.compress(data)
    return packed + b"." if packed.endswith(b" ") else packed  # MySQL's guard against columns that strip spaces


def _uncompress(data: bytes) -> bytes | None:
    from fauna.chain.unpacking import DecompressionError, TooLarge, unpack_zlib

    if not data:
        return b""
    if len(data) <= 4:
        report("ZLIB_DATA")
        return None
    size = int.from_bytes(data[:4], "little") & UNCOMPRESSED_MASK
    if size > current().limits.max_allowed_packet:
        report("ZLIB_TOO_BIG", current().limits.max_allowed_packet)
        return None
    try:
        return unpack_zlib(data[4:], size)
    except TooLarge:
        report("ZLIB_BUFFER")
    except DecompressionError:
        report("ZLIB_DATA")
    return None


def _uncompressed_length(data: bytes) -> int | None:
    if not data:
        return 0
    if len(data) <= 4:
        report("ZLIB_DATA")
        return None
    return int.from_bytes(data[:4], "little") & UNCOMPRESSED_MASK


register(Function("COMPRESS", _B, 1, 1, lambda a: string_type(octets(a[0]) * 120 // 100 + 12, "binary"), _compress))
register(Function("UNCOMPRESS", _B, 1, 1, bytes_of(BLOB_WIDTH), _uncompress))
register(Function("UNCOMPRESSED_LENGTH", _B, 1, 1, fixed(SqlType(Kind.INT, 10)), _uncompressed_length))


def _scrambled(data: bytes, password: bytes, *, decoding: bool) -> bytes:
    """Compute ENCODE or DECODE: a substitution and a key stream, seeded by the old password hash. This is not secure."""
    seeds = _old_password(password or b" ")
    random = Random.of_state(int(seeds[:8], 16), int(seeds[8:], 16))
    plain = list(range(256))
    for index in range(256):
        other = int(random.next() * 255)
        plain[index], plain[other] = plain[other], plain[index]
    coded = {byte: index for index, byte in enumerate(plain)}
    result, shift = bytearray(), 0
    for byte in data:
        shift ^= int(random.next() * 255)
        result.append(plain[byte ^ shift] if decoding else coded[byte] ^ shift)
        shift ^= result[-1] if decoding else byte
    return bytes(result)


def _scrambled_rule(args: Sequence[ArgInfo]) -> SqlType:
    return string_type(width(args[0].type) * bytes_per_char(args[0].type.collation), "binary")


register(Function("ENCODE", _B, 2, 2, _scrambled_rule, partial(_scrambled, decoding=False)))
register(Function("DECODE", _B, 2, 2, _scrambled_rule, partial(_scrambled, decoding=True)))
