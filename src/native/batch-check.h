/* The check of stored batches. src/broker/log/segment/batch-check.ts has the rules, and must give the same results. */
#include "checksums.h"

/* Windows has no pread, and its descriptors belong to the C library of the program. */
#if !defined(_WIN32) && defined(__LP64__)
#define HAS_BATCH_CHECK 1
#endif

typedef struct {
  int64_t start_offset, epoch;
} EpochStart;

/* See BatchSearch in src/common/runtime/checked-run.ts. */
typedef struct {
  int64_t file, position, length, expected, start_offset, max_offset, max_bytes, min_one_batch;
  const EpochStart *epochs;
  size_t epoch_count;
  /* Gets the bytes that are read, and has room for `length`. NULL if they are not kept. */
  uint8_t *target;
} Search;

/* In the order of RUN_STOPS. The caller has to repeat an UNDECIDED check in TypeScript. */
enum { UNDECIDED = -1, END, LIMIT, HIDDEN, SHORT_FILE, FRAMING, CHECKSUM, OFFSET, EPOCH };

/* See CheckedRun. `error` is the errno of a failed read, or 0. */
typedef struct {
  int64_t error, stop, from, to, first_offset, next_offset, last_position, last_offset, last_expected, bad_skipped,
      next_bytes, successor;
} Run;

/* Blocks while it reads. */
Run check_batches(const Powers powers, const Search *search);
