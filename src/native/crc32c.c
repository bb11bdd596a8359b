/* CRC-32C with the instructions of x86-64 and of 64-bit ARM. */
#include "checksums.h"
#include <string.h>

static inline uint64_t load64(const uint8_t *bytes) {
  uint64_t word;
  memcpy(&word, bytes, sizeof word);
  return word;
}

#if defined(__x86_64__)
#include <cpuid.h>
#include <immintrin.h>

#if __clang_major__ >= 14
#define FAST __attribute__((target("sse4.2,pclmul,crc32")))
#else
#define FAST __attribute__((target("sse4.2,pclmul")))
#endif

#define PART_WORDS_MIN 4

FAST static void fill_powers(Powers powers) {
  powers[1] = 1;
  for (int n = 2; n <= 2 * PART_WORDS_MAX; n++) powers[n] = (uint32_t)_mm_crc32_u64(powers[n - 1], 0);
}

bool prepare_crc32c(Powers powers) {
  unsigned a, b, c, d;
  __cpuid(1, a, b, c, d);
  if (!(c & bit_SSE4_2) || !(c & bit_PCLMUL)) return false;
  fill_powers(powers);
  return true;
}

/* The value of `crc` after as many zero words as `power` stands for. */
FAST static inline uint64_t after_zeros(uint64_t crc, uint32_t power) {
  __m128i product = _mm_clmulepi64_si128(_mm_cvtsi32_si128((int)crc), _mm_cvtsi32_si128((int)power), 0);
  return _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(product));
}

/*
 * The instruction takes three cycles, but can start in every cycle. So three neighbouring parts are checked at once, and
 * their checksums are joined.
 */
FAST uint32_t crc32c(const Powers powers, uint32_t before, const uint8_t *bytes, size_t size) {
  uint64_t crc = ~before;
  while (size >= 24 * PART_WORDS_MIN) {
    size_t words = size / 24 < PART_WORDS_MAX ? size / 24 : PART_WORDS_MAX;
    size_t part = 8 * words;
    uint64_t second = 0, third = 0;
    for (size_t at = 0; at < part; at += 8) {
      crc = _mm_crc32_u64(crc, load64(bytes + at));
      second = _mm_crc32_u64(second, load64(bytes + part + at));
      third = _mm_crc32_u64(third, load64(bytes + 2 * part + at));
    }
    crc = after_zeros(crc, powers[2 * words]) ^ after_zeros(second, powers[words]) ^ third;
    bytes += 3 * part;
    size -= 3 * part;
  }
  for (; size >= 8; bytes += 8, size -= 8) crc = _mm_crc32_u64(crc, load64(bytes));
  for (; size > 0; bytes++, size--) crc = _mm_crc32_u8((uint32_t)crc, *bytes);
  return ~(uint32_t)crc;
}

#elif defined(__AARCH64EL__) && (defined(__linux__) || defined(__APPLE__) || defined(_WIN32))
#ifdef __linux__
#include <sys/auxv.h>
#define HAS_CRC (getauxval(AT_HWCAP) & 1 << 7)
#else
/* macOS and Windows require the instructions. */
#define HAS_CRC true
#endif

bool prepare_crc32c(Powers powers) {
  (void)powers;
  return HAS_CRC;
}

uint32_t crc32c(const Powers powers, uint32_t before, const uint8_t *bytes, size_t size) {
  (void)powers;
  uint32_t crc = ~before;
#pragma GCC unroll 8
  for (; size >= 8; bytes += 8, size -= 8)
    __asm__(".arch_extension crc\ncrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(load64(bytes)));
  for (; size > 0; bytes++, size--)
    __asm__(".arch_extension crc\ncrc32cb %w0, %w0, %w1" : "+r"(crc) : "r"((uint32_t)*bytes));
  return ~crc;
}

#else

bool prepare_crc32c(Powers powers) { return false; }

uint32_t crc32c(const Powers powers, uint32_t before, const uint8_t *bytes, size_t size) { __builtin_trap(); }

#endif
