/* SHA-256 through the OpenSSL that Python's hashlib has loaded. The fallback is hashlib, whose objects cost as much as
   hashing several hundred bytes. */
#ifndef FAUNA_DIGEST_H
#define FAUNA_DIGEST_H

#include <stddef.h>

enum { DIGEST_BYTES = 32 };

/* Hash the byte `first`, then `a`, then `b`, which may be empty. Return 0 with an exception set on failure. */
int sha256(unsigned char first, const void *a, size_t a_size, const void *b, size_t b_size, unsigned char *digest);

/* Return whether `sha256` can be called without the GIL. */
int hashes_without_python(void);

#endif
