#include "batch-check.h"

#ifdef HAS_BATCH_CHECK
#include <errno.h>
#include <string.h>
#include <unistd.h>

/* The size of a read. Its bytes are still in the processor's cache when they are checked. */
#define WINDOW_BYTES (128 * 1024)
/* JavaScript's numbers are exact for a batch below this offset. */
#define OFFSET_MAX ((int64_t)1 << 52)

/* Positions in the header of a batch. */
enum { LENGTH_AT = 8, EPOCH_AT = 12, MAGIC_AT = 16, CRC_AT = 17, CHECKED_AT = 21, DELTA_AT = 23, HEADER_BYTES = 61 };

/* Reads a range of a file once, from its start on. */
typedef struct {
  const Search *search;
  uint8_t *window;
  /* The bytes that were read and not taken yet. */
  const uint8_t *bytes;
  size_t size;
  int64_t read_bytes;
  int error;
} Reader;

/* Returns false at the end of the file, and for an error. */
static bool refill(Reader *reader) {
  const Search *search = reader->search;
  int64_t left = search->length - reader->read_bytes;
  uint8_t *into = search->target == NULL ? reader->window : search->target + reader->read_bytes;
  ssize_t count;
  do count = pread((int)search->file, into, left < WINDOW_BYTES ? left : WINDOW_BYTES, search->position + reader->read_bytes);
  while (count < 0 && errno == EINTR);
  if (count < 0) reader->error = errno;
  if (count <= 0) return false;
  reader->bytes = into;
  reader->size = (size_t)count;
  reader->read_bytes += count;
  return true;
}

/* Takes the next `size` bytes, and copies them to `copy` or else adds them to `crc`. Returns false if some are missing. */
static bool take(Reader *reader, size_t size, uint8_t *copy, const Powers powers, uint32_t *crc) {
  for (size_t done = 0; done < size;) {
    if (reader->size == 0 && !refill(reader)) return false;
    size_t part = size - done < reader->size ? size - done : reader->size;
    if (copy != NULL) memcpy(copy + done, reader->bytes, part);
    else *crc = crc32c(powers, *crc, reader->bytes, part);
    reader->bytes += part;
    reader->size -= part;
    done += part;
  }
  return true;
}

static uint32_t uint32_at(const uint8_t *bytes) {
  return (uint32_t)bytes[0] << 24 | (uint32_t)bytes[1] << 16 | (uint32_t)bytes[2] << 8 | bytes[3];
}

/* The entry that has `offset`; NULL below the first one. */
static const EpochStart *epoch_at(const Search *search, int64_t offset) {
  size_t low = 0, high = search->epoch_count;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    if (search->epochs[middle].start_offset <= offset) low = middle + 1;
    else high = middle;
  }
  return low == 0 ? NULL : &search->epochs[low - 1];
}

static bool has_odd_epoch(const Search *search, int64_t epoch, int64_t base, int64_t last) {
  const EpochStart *first = epoch_at(search, base);
  if (first == NULL || first->epoch == epoch || epoch == -1) return false;
  const EpochStart *final = epoch_at(search, last);
  return final == NULL || final->epoch != epoch;
}

/* Fills `run`, and returns the reason why it ends. */
static int walk(const Powers powers, Reader *reader, Run *run) {
  const Search *search = reader->search;
  for (;;) {
    int64_t left = search->position + search->length - run->to;
    uint8_t header[HEADER_BYTES];
    if (left < CRC_AT) return END;
    if (!take(reader, CRC_AT, header, NULL, NULL)) return SHORT_FILE;
    int64_t base = (int64_t)((uint64_t)uint32_at(header) << 32 | uint32_at(header + 4));
    int64_t size = (int64_t)(int32_t)uint32_at(header + LENGTH_AT) + EPOCH_AT;
    if (header[MAGIC_AT] < 2 || base < 0 || base >= OFFSET_MAX) return UNDECIDED;
    bool is_first = run->from == run->to;
    run->successor = base;
    if (is_first) run->first_offset = base;
    if (header[MAGIC_AT] != 2 || size < HEADER_BYTES) return FRAMING;
    if (size > left) {
      run->next_bytes = size;
      return END;
    }
    if (!take(reader, HEADER_BYTES - CRC_AT, header + CRC_AT, NULL, NULL)) return SHORT_FILE;
    uint32_t crc = crc32c(powers, 0, header + CHECKED_AT, HEADER_BYTES - CHECKED_AT);
    if (!take(reader, (size_t)size - HEADER_BYTES, NULL, powers, &crc)) return SHORT_FILE;

    int64_t last = base + (int32_t)uint32_at(header + DELTA_AT);
    bool is_valid = crc == uint32_at(header + CRC_AT);
    bool is_skipped = is_first && last < search->start_offset;
    bool is_hidden = !is_skipped && last >= search->max_offset;
    if (!is_skipped) {
      bool fits = run->to + size - run->from <= search->max_bytes || (is_first && search->min_one_batch);
      if (is_hidden ? !is_first : !fits) return LIMIT;
      int32_t epoch = (int32_t)uint32_at(header + EPOCH_AT);
      if (!is_hidden && base >= run->next_offset && has_odd_epoch(search, epoch, base, last)) return EPOCH;
      if (!is_valid) return CHECKSUM;
    }
    if (last < base || base < run->next_offset) return OFFSET;

    if (is_skipped) {
      run->bad_skipped = is_valid ? -1 : run->to;
      run->from += size;
      run->first_offset = -1;
    }
    run->last_position = run->to;
    run->last_offset = base;
    run->last_expected = run->next_offset;
    run->next_offset = last + 1;
    run->to += size;
    run->successor = -1;
    if (is_hidden) return HIDDEN;
  }
}

Run check_batches(const Powers powers, const Search *search) {
  uint8_t window[WINDOW_BYTES];
  Reader reader = {.search = search, .window = window};
  int64_t start = search->position;
  Run run = {.from = start, .to = start, .first_offset = -1, .next_offset = search->expected, .last_position = -1,
             .last_offset = -1, .last_expected = -1, .bad_skipped = -1, .successor = -1};
  run.stop = search->expected >= OFFSET_MAX ? UNDECIDED : walk(powers, &reader, &run);
  run.error = reader.error;
  return run;
}
#endif
