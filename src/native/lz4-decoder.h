/*
 * Decodes an LZ4 block. The library's decoder accepts a match with the distance 0, which the format forbids and other
 * decoders refuse. To look for one afterwards would take as long as decoding.
 */
#include <stdint.h>
#include <string.h>

#define MIN_MATCH 4
/* No match may start in this many last bytes of the output. */
#define MATCH_START_LIMIT 12
/* Where both buffers have this many bytes to spare, a copy may run past its end. */
#define STEP 32

#define LIKELY(condition) __builtin_expect(condition, 1)

/* Reads the rest of a length whose four bits are all set. A length that is cut off exceeds every buffer. */
static inline int64_t long_length(const uint8_t **in, const uint8_t *end) {
  int64_t length = 15;
  while (*in < end) {
    uint8_t byte = *(*in)++;
    length += byte;
    if (byte != 255) return length;
  }
  return INT64_MAX / 2;
}

/* `from` must be in another buffer, or at least 16 bytes before `to`. */
static inline void copy_steps(uint8_t *to, const uint8_t *from, int64_t length) {
  do {
    memcpy(to, from, 16);
    memcpy(to + 16, from + 16, 16);
    to += STEP, from += STEP, length -= STEP;
  } while (length > 0);
}

/* Returns the size of the output, or -1 if the block is corrupt or does not fit. */
static int64_t decode_lz4(const uint8_t *in, size_t size, uint8_t *start, size_t room) {
  const uint8_t *in_end = in + size;
  uint8_t *out = start, *out_end = start + room;
  while (in < in_end) {
    unsigned token = *in++;
    int64_t length = token >> 4;
    if (LIKELY(length < 15 && in_end - in >= STEP && out_end - out >= STEP)) memcpy(out, in, 16);
    else {
      if (length == 15) length = long_length(&in, in_end);
      int64_t in_left = in_end - in - length, out_left = out_end - out - length;
      if (in_left < 0 || out_left < 0) return -1;
      if (in_left >= STEP && out_left >= STEP) copy_steps(out, in, length);
      else memcpy(out, in, length);
      if (in_left == 0) return out + length - start;
      if (in_left < 2 || out_left < MATCH_START_LIMIT) return -1;
    }
    in += length, out += length;

    size_t distance = in[0] | in[1] << 8;
    in += 2;
    if (distance - 1 >= (size_t)(out - start)) return -1;
    const uint8_t *from = out - distance;
    length = MIN_MATCH + (LIKELY((token & 15) < 15) ? token & 15 : long_length(&in, in_end));
    if (LIKELY(distance >= 16 && out_end - out >= length + STEP)) {
      copy_steps(out, from, length);
      out += length;
      continue;
    }
    if (length > out_end - out) return -1;
    /* Each round doubles the bytes that the next can copy. */
    for (int64_t part; length > 0; out += part, length -= part) {
      part = out - from < length ? out - from : length;
      memcpy(out, from, part);
    }
  }
  return -1;
}
