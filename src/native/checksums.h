#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* CRC-32C checks three parts at once. This is the largest size of a part, in words of 8 bytes. */
#define PART_WORDS_MAX 256

/* Entry n is x^(64n - 33) modulo the polynomial. */
typedef uint32_t Powers[2 * PART_WORDS_MAX + 1];

/* Returns false if the processor lacks the instructions. `crc32c` must not be called then. */
bool prepare_crc32c(Powers powers);

/* The checksum of earlier bytes, which have the checksum `before`, followed by `bytes`. */
uint32_t crc32c(const Powers powers, uint32_t before, const uint8_t *bytes, size_t size);

/* Takes microseconds in a virtual machine, so callers keep the result. */
bool has_avx2(void);

uint32_t xxhash32(bool with_avx2, const uint8_t *bytes, size_t size);
