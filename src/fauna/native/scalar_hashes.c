/* HEX, and the hashes MD5, SHA1 and SHA2 from the OpenSSL that Python has loaded; see fauna.sql.functions.digest. */
#include "scalars.h"

#include <dlfcn.h>

enum { MD5, SHA1, SHA256, HASHES };

/* OpenSSL's contexts for these hashes have at most 112 bytes. */
typedef struct {
  uint64_t words[32];
} State;

static struct {
  const char *names[3];
  size_t size;
  int (*begin)(State *);
  int (*update)(State *, const void *, size_t);
  int (*finish)(char *, State *);
} hashes[HASHES] = {
    {.names = {"MD5_Init", "MD5_Update", "MD5_Final"}, .size = 16},
    {.names = {"SHA1_Init", "SHA1_Update", "SHA1_Final"}, .size = 20},
    {.names = {"SHA256_Init", "SHA256_Update", "SHA256_Final"}, .size = 32},
};

void find_hashes(void) {
  void *library = library_of("_hashlib");
  for (int i = 0; library != NULL && i < HASHES; i++) {
    *(void **)&hashes[i].begin = dlsym(library, hashes[i].names[0]);
    *(void **)&hashes[i].update = dlsym(library, hashes[i].names[1]);
    if (hashes[i].begin != NULL && hashes[i].update != NULL) *(void **)&hashes[i].finish = dlsym(library, hashes[i].names[2]);
  }
}

static int give_hex(const Call *call, const char *bytes, size_t size, const char *digits) {
  OUTPUT(out, GROWN_BYTES_MAX);
  for (size_t i = 0; i < size; i++) put(&out, (char[]){digits[bytes[i] >> 4 & 15], digits[bytes[i] & 15]}, 2);
  return give_output(call, &out);
}

static int hex(const Call *call) {
  const Value *v = call->values;
  return (equals(&v[1], "s") || equals(&v[1], "x")) && give_hex(call, v->text, v->size, "0123456789ABCDEF");
}

static int hash(const Call *call) {
  State state;
  char digest[32];
  int kind = call->variant;
  if (hashes[kind].finish == NULL || (kind == SHA256 && call->values[1].integer != 256)) return 0;
  return hashes[kind].begin(&state) && hashes[kind].update(&state, call->values->text, call->values->size) &&
         hashes[kind].finish(digest, &state) && give_hex(call, digest, hashes[kind].size, "0123456789abcdef");
}

const Scalar hash_scalars[] = {
    {"f_hex", "bt|tt", hex, 0},
    {"f_md5", "b|t", hash, MD5},
    {"f_sha1", "b|t", hash, SHA1},
    {"f_sha2", "bI|tI", hash, SHA256},
    {0},
};
