/* XXH32 with seed 0: the checksum inside LZ4 frames. */
#include "checksums.h"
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
  return __BYTE_ORDER__ == __ORDER_BIG_ENDIAN__ ? __builtin_bswap32(word) : word;
}

static inline uint32_t rotated(uint32_t word, int bits) { return word << bits | word >> (32 - bits); }

static inline uint32_t mixed(uint32_t lane, uint32_t product) {
  lane = rotated(lane + product, 13) * PRIME_1;
  /* Keeps the compiler from putting the lanes into a vector, whose multiplication takes three times as long. */
  __asm__("" : "+r"(lane));
  return lane;
}

#ifdef __x86_64__
#include <cpuid.h>
#include <immintrin.h>

bool has_avx2(void) {
  unsigned a, b, c, d;
  if (!__get_cpuid_count(7, 0, &a, &b, &c, &d) || !(b & bit_AVX2)) return false;
  __cpuid(1, a, b, c, d);
  if (!(c & bit_OSXSAVE)) return false;
  /* The operating system must save the vector registers: bits 1 and 2 of XCR0. */
  __asm__ volatile("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
  return (a & 6) == 6;
}

/*
 * Each word needs two multiplications, and the scalar multiplier is what limits the usual code. Here the vector unit does
 * the first one, for a block of words. Returns the number of bytes that it has mixed into `state`.
 */
__attribute__((target("avx2"))) static size_t mix_blocks(uint32_t state[LANES], const uint8_t *start, size_t size) {
  const uint8_t *bytes = start;
  uint32_t lanes[LANES] = {state[0], state[1], state[2], state[3]};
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
  for (size_t n = 0; n < LANES; n++) state[n] = lanes[n];
  return (size_t)(bytes - start);
}

#else

bool has_avx2(void) { return false; }

#define mix_blocks(state, start, size) 0

#endif

static uint32_t hash_of_stripes(bool with_avx2, const uint8_t *bytes, size_t size) {
  uint32_t lanes[LANES] = {PRIME_1 + PRIME_2, PRIME_2, 0, -PRIME_1};
  for (size_t at = with_avx2 ? mix_blocks(lanes, bytes, size) : 0; at < size; at += STRIPE_BYTES)
    for (size_t n = 0; n < LANES; n++) lanes[n] = mixed(lanes[n], load32(bytes + at + 4 * n) * PRIME_2);
  return rotated(lanes[0], 1) + rotated(lanes[1], 7) + rotated(lanes[2], 12) + rotated(lanes[3], 18);
}

uint32_t xxhash32(bool with_avx2, const uint8_t *bytes, size_t size) {
  size_t at = size - size % STRIPE_BYTES;
  uint32_t hash = (at == 0 ? PRIME_5 : hash_of_stripes(with_avx2, bytes, at)) + (uint32_t)size;
  for (; at + 4 <= size; at += 4) hash = rotated(hash + load32(bytes + at) * PRIME_3, 17) * PRIME_4;
  for (; at < size; at++) hash = rotated(hash + bytes[at] * PRIME_5, 11) * PRIME_1;
  hash = (hash ^ hash >> 15) * PRIME_2;
  hash = (hash ^ hash >> 13) * PRIME_3;
  return hash ^ hash >> 16;
}
