/*
 * XXH32 with seed 0 for x86-64. Each word needs two multiplications, and the scalar multiplier is what limits the usual
 * code. Here the vector unit does the first one, for a block of words. On other processors the addon exports nothing.
 */
#include <node_api.h>

#if defined(__x86_64__) && defined(__GNUC__)
#include <immintrin.h>
#include <stdint.h>
#include <string.h>

#define PRIME_1 0x9e3779b1u
#define PRIME_2 0x85ebca77u
#define PRIME_3 0xc2b2ae3du
#define PRIME_4 0x27d4eb2fu
#define PRIME_5 0x165667b1u

/* The hash takes stripes of four words, one for each lane. */
#define LANES 4
#define STRIPE_BYTES 16
#define BLOCK_WORDS 32

static inline uint32_t load32(const uint8_t *bytes) {
  uint32_t word;
  memcpy(&word, bytes, sizeof word);
  return word;
}

static inline uint32_t rotated(uint32_t word, int bits) { return word << bits | word >> (32 - bits); }

static inline uint32_t mixed(uint32_t lane, uint32_t product) {
  lane = rotated(lane + product, 13) * PRIME_1;
  /* Keeps the compiler from putting the lanes into a vector, whose multiplication takes three times as long. */
  __asm__("" : "+r"(lane));
  return lane;
}

__attribute__((target("avx2"))) static uint32_t hash_of_stripes(const uint8_t *bytes, size_t size) {
  uint32_t lanes[LANES] = {PRIME_1 + PRIME_2, PRIME_2, 0, -PRIME_1};
  uint32_t products[BLOCK_WORDS];
  for (; size >= sizeof products; bytes += sizeof products, size -= sizeof products) {
    for (size_t n = 0; n < sizeof products / sizeof(__m256i); n++) {
      __m256i words = _mm256_loadu_si256((const __m256i *)bytes + n);
      _mm256_storeu_si256((__m256i *)products + n, _mm256_mullo_epi32(words, _mm256_set1_epi32((int)PRIME_2)));
    }
    /* Makes the compiler load the products from memory, which is faster than to take them out of vectors. */
    __asm__("" : "+m"(products));
#pragma GCC unroll 32
    for (size_t n = 0; n < BLOCK_WORDS; n++) lanes[n % LANES] = mixed(lanes[n % LANES], products[n]);
  }
  for (; size > 0; bytes += STRIPE_BYTES, size -= STRIPE_BYTES)
    for (size_t n = 0; n < LANES; n++) lanes[n] = mixed(lanes[n], load32(bytes + 4 * n) * PRIME_2);
  return rotated(lanes[0], 1) + rotated(lanes[1], 7) + rotated(lanes[2], 12) + rotated(lanes[3], 18);
}

static uint32_t xxhash32(const uint8_t *bytes, size_t size) {
  size_t at = size - size % STRIPE_BYTES;
  uint32_t hash = (at == 0 ? PRIME_5 : hash_of_stripes(bytes, at)) + (uint32_t)size;
  for (; at + 4 <= size; at += 4) hash = rotated(hash + load32(bytes + at) * PRIME_3, 17) * PRIME_4;
  for (; at < size; at++) hash = rotated(hash + bytes[at] * PRIME_5, 11) * PRIME_1;
  hash = (hash ^ hash >> 15) * PRIME_2;
  hash = (hash ^ hash >> 13) * PRIME_3;
  return hash ^ hash >> 16;
}

/* Takes (bytes). */
static napi_value checksum(napi_env env, napi_callback_info call) {
  napi_value bytes, result = NULL;
  size_t count = 1, size;
  void *data;
  if (napi_get_cb_info(env, call, &count, &bytes, NULL, NULL) != napi_ok ||
      napi_get_buffer_info(env, bytes, &data, &size) != napi_ok) {
    napi_throw_type_error(env, NULL, "xxhash32 takes bytes");
    return NULL;
  }
  napi_create_uint32(env, xxhash32(data, size), &result);
  return result;
}

NAPI_MODULE_INIT() {
  if (!__builtin_cpu_supports("avx2")) return exports;
  const napi_property_descriptor function = {.utf8name = "xxhash32", .method = checksum};
  napi_define_properties(env, exports, 1, &function);
  return exports;
}

#else

NAPI_MODULE_INIT() {
  (void)env;
  return exports;
}

#endif
