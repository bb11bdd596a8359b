/*
 * CRC-32C for x86-64. The processor's instruction takes three cycles, but can start in every cycle. So three neighbouring
 * parts are checked at once, and their checksums are joined. On other processors the addon exports nothing.
 */
#include <node_api.h>

#if defined(__x86_64__) && defined(__GNUC__)
#include <immintrin.h>
#include <stdint.h>
#include <string.h>

#define FAST __attribute__((target("sse4.2,pclmul")))

static inline uint64_t load64(const uint8_t *bytes) {
  uint64_t word;
  memcpy(&word, bytes, sizeof word);
  return word;
}

/* The size of a part, in words of 8 bytes. */
#define PART_WORDS_MAX 256
#define PART_WORDS_MIN 4

/* Entry n is x^(64n - 33) modulo the polynomial. Each thread that loads the addon has its own table. */
typedef uint32_t Powers[2 * PART_WORDS_MAX + 1];

FAST static void fill_powers(Powers powers) {
  powers[1] = 1;
  for (int n = 2; n <= 2 * PART_WORDS_MAX; n++) powers[n] = (uint32_t)_mm_crc32_u64(powers[n - 1], 0);
}

/* The value of `crc` after as many zero words as `power` stands for. */
FAST static inline uint64_t after_zeros(uint64_t crc, uint32_t power) {
  __m128i product = _mm_clmulepi64_si128(_mm_cvtsi32_si128((int)crc), _mm_cvtsi32_si128((int)power), 0);
  return _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(product));
}

FAST static uint32_t crc32c(const Powers powers, const uint8_t *bytes, size_t size) {
  uint64_t crc = UINT32_MAX;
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

/* Takes (bytes, start, end), and cuts the range to the bytes. */
static napi_value checksum(napi_env env, napi_callback_info call) {
  napi_value arguments[3], result = NULL;
  size_t count = 3, size;
  void *powers, *data;
  int64_t start, end;
  if (napi_get_cb_info(env, call, &count, arguments, NULL, &powers) != napi_ok ||
      napi_get_buffer_info(env, arguments[0], &data, &size) != napi_ok ||
      napi_get_value_int64(env, arguments[1], &start) != napi_ok ||
      napi_get_value_int64(env, arguments[2], &end) != napi_ok) {
    napi_throw_type_error(env, NULL, "crc32c takes bytes, a start and an end");
    return NULL;
  }
  if (start < 0) start = 0;
  if (end > (int64_t)size) end = (int64_t)size;
  uint32_t crc = start < end ? crc32c(powers, (const uint8_t *)data + start, (size_t)(end - start)) : 0;
  napi_create_uint32(env, crc, &result);
  return result;
}

NAPI_MODULE_INIT() {
  static _Thread_local Powers powers;
  if (!__builtin_cpu_supports("sse4.2") || !__builtin_cpu_supports("pclmul")) return exports;
  fill_powers(powers);
  const napi_property_descriptor function = {.utf8name = "crc32c", .method = checksum, .data = powers};
  napi_define_properties(env, exports, 1, &function);
  return exports;
}

#else

NAPI_MODULE_INIT() {
  (void)env;
  return exports;
}

#endif
