/*
 * The floor of the bench: a server that does only the work that no broker can avoid, on one thread.
 *
 *   Produce (version 7): receive, check the CRC-32C, decompress, walk the records, append to a file, answer.
 *   Fetch (version 11), of one partition: find the offset, answer, and send the batches with sendfile.
 *
 * It has one topic, whatever name a request gives, and a partition exists from its first use. A bad batch is answered
 * with CORRUPT_MESSAGE. Any other surprise ends the process with a message, because only the bench talks to it.
 *
 * Usage: floor PORT DIRECTORY
 */
#define _GNU_SOURCE
#include <endian.h>
#include <errno.h>
#include <error.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include <isa-l/crc.h>
#include <libdeflate.h>
#include <lz4frame.h>
#include <snappy-c.h>
#include <xxhash.h>
#include <zstd.h>

enum { PARTITIONS_MAX = 1000, EVENTS_MAX = 256, REQUEST_BYTES_MAX = 4 << 20, ANSWER_BYTES_MAX = 1 << 20 };
/* liblz4 decodes without a copy only while a whole block fits, and a block may have 4 MiB. */
enum { PLAIN_BYTES_MAX = 16 << 20 };
enum { PRODUCE = 0, PRODUCE_VERSION = 7, FETCH = 1, FETCH_VERSION = 11, CORRUPT_MESSAGE = 2 };
enum { NONE, GZIP, SNAPPY, LZ4, ZSTD };
enum { LZ4_FLAGS_AT = 4, LZ4_CONTENT_CHECKSUM = 4 };
/* Positions in a record batch. The CRC covers all bytes from the attributes on. */
enum { LENGTH_AT = 8, EPOCH_AT = 12, CRC_AT = 17, ATTRIBUTES_AT = 21, COUNT_AT = 57, RECORDS_AT = 61 };

/* The bytes that are still to be read. */
typedef struct {
  uint8_t *at, *end;
} Bytes;

/* The start of a batch in a partition's file. */
typedef struct {
  int64_t offset, position;
} Mark;

/* `marks` has one entry for each batch, and one more for the end of the log. */
typedef struct {
  int file;
  Mark *marks;
  size_t batches, capacity;
} Partition;

typedef struct {
  int socket;
  size_t filled;
  uint8_t received[REQUEST_BYTES_MAX];
} Connection;

static Partition partitions[PARTITIONS_MAX];
static uint8_t plain[PLAIN_BYTES_MAX];
/* The answers to the requests of one read. They leave in one write. */
static uint8_t answers[ANSWER_BYTES_MAX];
static size_t answered;
static struct libdeflate_decompressor *gzip;
static LZ4F_dctx *lz4;
static ZSTD_DCtx *zstd;

static inline void require(bool holds, const char *problem) {
  if (!holds) error(EXIT_FAILURE, errno, "%s", problem);
}

/* Reading and writing the protocol */

static inline size_t size_of(Bytes bytes) { return bytes.end - bytes.at; }

static inline uint32_t uint32_at(const uint8_t *at) {
  uint32_t value;
  memcpy(&value, at, sizeof value);
  return be32toh(value);
}

static inline void set_int(uint8_t *at, size_t width, int64_t value) {
  uint64_t big = htobe64(value);
  memcpy(at, (uint8_t *)&big + sizeof big - width, width);
}

static inline Bytes take(Bytes *from, size_t count) {
  require(count <= size_of(*from), "a request ends too early");
  from->at += count;
  return (Bytes){from->at - count, from->at};
}

/* Reads `width` bytes as a number without a sign. */
static inline uint64_t take_int(Bytes *from, size_t width) {
  uint64_t big = 0;
  memcpy((uint8_t *)&big + sizeof big - width, take(from, width).at, width);
  return be64toh(big);
}

/* A null string is read as an empty one. */
static Bytes take_string(Bytes *from) {
  int16_t length = take_int(from, 2);
  return take(from, length < 0 ? 0 : length);
}

/* Reads a zigzag varint. Returns INT64_MIN if the bytes end first. */
static inline int64_t take_varint(Bytes *from) {
  uint64_t bits = 0;
  for (int shift = 0; shift < 64 && from->at < from->end; shift += 7) {
    uint8_t byte = *from->at++;
    bits |= (uint64_t)(byte & 0x7f) << shift;
    if (byte < 0x80) return (bits >> 1) ^ -(bits & 1);
  }
  return INT64_MIN;
}

static inline uint8_t *reserve(size_t count) {
  require(count <= sizeof answers - answered, "too many answers at once");
  answered += count;
  return answers + answered - count;
}

static inline void put_int(size_t width, int64_t value) { set_int(reserve(width), width, value); }

/* Copies the start of a list of one topic from the request to the answer. Returns the number of its partitions. */
static uint32_t echo_topic(Bytes *request) {
  require(take_int(request, 4) == 1, "a request must name one topic");
  Bytes name = take_string(request);
  uint32_t count = take_int(request, 4);
  put_int(4, 1);
  put_int(2, size_of(name));
  memcpy(reserve(size_of(name)), name.at, size_of(name));
  put_int(4, count);
  return count;
}

/* A client that has gone is no error: the next read finds the connection closed. */
static void send_answers(int socket, int flags) {
  if (answered > 0) send(socket, answers, answered, flags);
  answered = 0;
}

/* Checking a batch. Each codec decompresses into `plain`, and returns the size, or -1 for corrupt input. */

static ssize_t from_gzip(Bytes packed) {
  size_t size;
  return libdeflate_gzip_decompress(gzip, packed.at, size_of(packed), plain, sizeof plain, &size) ? -1 : (ssize_t)size;
}

static ssize_t from_snappy_block(Bytes block, size_t start) {
  size_t size = sizeof plain - start;
  if (snappy_uncompress((char *)block.at, size_of(block), (char *)plain + start, &size) != SNAPPY_OK) return -1;
  return start + size;
}

/* The Java client writes a header of 16 bytes and then blocks with their sizes. Other clients write one bare block. */
static ssize_t from_snappy(Bytes packed) {
  if (size_of(packed) < 16 || memcmp(packed.at, "\x82SNAPPY", 8) != 0) return from_snappy_block(packed, 0);
  take(&packed, 16);
  ssize_t size = 0;
  while (size >= 0 && size_of(packed) >= 4) {
    size_t length = take_int(&packed, 4);
    size = length > size_of(packed) ? -1 : from_snappy_block(take(&packed, length), size);
  }
  return size;
}

/* libxxhash verifies the checksum of the content, because the copy of XXH32 in Debian's liblz4 is much slower. */
static ssize_t from_lz4(Bytes packed) {
  size_t size = sizeof plain, packed_size = size_of(packed);
  LZ4F_decompressOptions_t options = {.stableDst = 1, .skipChecksums = 1};
  size_t missing = LZ4F_decompress(lz4, plain, &size, packed.at, &packed_size, &options);
  LZ4F_resetDecompressionContext(lz4);
  if (missing != 0) return -1;
  if (!(packed.at[LZ4_FLAGS_AT] & LZ4_CONTENT_CHECKSUM)) return size;
  uint32_t checksum = htole32(XXH32(plain, size, 0));
  return memcmp(packed.at + packed_size - 4, &checksum, 4) == 0 ? (ssize_t)size : -1;
}

static ssize_t from_zstd(Bytes packed) {
  size_t size = ZSTD_decompressDCtx(zstd, plain, sizeof plain, packed.at, size_of(packed));
  return ZSTD_isError(size) ? -1 : (ssize_t)size;
}

static ssize_t decompress(int codec, Bytes packed) {
  switch (codec) {
    case GZIP: return from_gzip(packed);
    case SNAPPY: return from_snappy(packed);
    case LZ4: return from_lz4(packed);
    case ZSTD: return from_zstd(packed);
    default: return -1;
  }
}

/* Whether the bytes are exactly `count` records with the offset deltas 0, 1, 2 and so on. */
static bool has_records(Bytes records, int64_t count) {
  for (int64_t index = 0; index < count; index++) {
    int64_t length = take_varint(&records);
    if (length < 1 || (size_t)length > size_of(records)) return false;
    Bytes record = take(&records, length);
    take(&record, 1);     /* attributes */
    take_varint(&record); /* timestamp delta */
    if (take_varint(&record) != index) return false;
  }
  return count > 0 && size_of(records) == 0;
}

static bool is_sound(Bytes batch) {
  size_t size = size_of(batch);
  if (size < RECORDS_AT || uint32_at(batch.at + LENGTH_AT) != size - EPOCH_AT) return false;
  uint32_t crc = ~crc32_iscsi(batch.at + ATTRIBUTES_AT, size - ATTRIBUTES_AT, UINT32_MAX);
  if (crc != uint32_at(batch.at + CRC_AT)) return false;
  Bytes records = {batch.at + RECORDS_AT, batch.end};
  int codec = batch.at[ATTRIBUTES_AT + 1] & 7;
  if (codec != NONE) {
    ssize_t plain_size = decompress(codec, records);
    if (plain_size < 0) return false;
    records = (Bytes){plain, plain + plain_size};
  }
  return has_records(records, uint32_at(batch.at + COUNT_AT));
}

/* The log */

static Partition *partition_of(uint32_t index) {
  require(index < PARTITIONS_MAX, "a partition's index is too high");
  Partition *partition = &partitions[index];
  if (partition->marks != NULL) return partition;
  char name[16];
  snprintf(name, sizeof name, "%u.log", index);
  partition->file = open(name, O_RDWR | O_CREAT | O_EXCL, 0644);
  partition->capacity = 1024;
  partition->marks = calloc(partition->capacity, sizeof(Mark));
  require(partition->file >= 0 && partition->marks != NULL, "cannot create a partition");
  return partition;
}

/* Returns the base offset that the batch gets. */
static int64_t append(Partition *partition, Bytes batch) {
  Mark end = partition->marks[partition->batches];
  ssize_t size = size_of(batch);
  set_int(batch.at, 8, end.offset);
  require(pwrite(partition->file, batch.at, size, end.position) == size, "cannot write a batch");
  if (++partition->batches == partition->capacity) {
    partition->capacity *= 2;
    partition->marks = reallocarray(partition->marks, partition->capacity, sizeof(Mark));
    require(partition->marks != NULL, "no memory for the index");
  }
  partition->marks[partition->batches] = (Mark){end.offset + uint32_at(batch.at + COUNT_AT), end.position + size};
  return end.offset;
}

/* Returns the mark of the batch that holds the offset, or the mark of the log's end. */
static const Mark *find(const Partition *partition, int64_t offset) {
  size_t low = 0, high = partition->batches;
  while (low < high) {
    size_t middle = (low + high + 1) / 2;
    if (partition->marks[middle].offset <= offset) low = middle;
    else high = middle - 1;
  }
  return &partition->marks[low];
}

/* Requests. `size_field` is the start of the answer. */

static void produce(Bytes request, uint8_t *size_field) {
  take_string(&request); /* transactional id */
  take(&request, 6);     /* acks, timeout */
  for (uint32_t left = echo_topic(&request); left > 0; left--) {
    uint32_t index = take_int(&request, 4);
    Bytes batch = take(&request, take_int(&request, 4));
    bool is_accepted = is_sound(batch);
    put_int(4, index);
    put_int(2, is_accepted ? 0 : CORRUPT_MESSAGE);
    put_int(8, is_accepted ? append(partition_of(index), batch) : -1);
    put_int(8, -1); /* append time */
    put_int(8, 0);  /* log start offset */
  }
  put_int(4, 0); /* throttle time */
  set_int(size_field, 4, answers + answered - size_field - 4);
}

/* Sends whole batches up to the partition's byte limit, and at least one. It never waits for records. */
static void fetch(Bytes request, uint8_t *size_field, int socket) {
  take(&request, 25);         /* replica id, wait, byte limits, isolation level, session */
  memset(reserve(10), 0, 10); /* throttle time, error code, session id */
  require(echo_topic(&request) == 1, "a Fetch request must name one partition");
  uint32_t index = take_int(&request, 4);
  take(&request, 4); /* leader epoch */
  const Partition *partition = partition_of(index);
  const Mark *first = find(partition, take_int(&request, 8)), *end = &partition->marks[partition->batches];
  take(&request, 8); /* log start offset */
  int64_t limit = first->position + take_int(&request, 4);
  const Mark *behind = first;
  while (behind < end && (behind == first || behind[1].position <= limit)) behind++;
  int64_t size = behind->position - first->position;

  put_int(4, index);
  put_int(2, 0);           /* error code */
  put_int(8, end->offset); /* high watermark */
  put_int(8, end->offset); /* last stable offset */
  put_int(8, 0);           /* log start offset */
  put_int(4, 0);           /* aborted transactions */
  put_int(4, -1);          /* preferred replica */
  put_int(4, size);
  set_int(size_field, 4, answers + answered - size_field - 4 + size);
  send_answers(socket, size > 0 ? MSG_MORE : 0);
  for (off_t position = first->position; position < behind->position;) {
    if (sendfile(socket, partition->file, &position, behind->position - position) <= 0) return;
  }
}

static void serve(Bytes request, int socket) {
  int key = take_int(&request, 2);
  int version = take_int(&request, 2);
  uint8_t *size_field = reserve(4);
  put_int(4, take_int(&request, 4)); /* correlation id */
  take_string(&request);             /* client id */
  if (key == PRODUCE && version == PRODUCE_VERSION) produce(request, size_field);
  else if (key == FETCH && version == FETCH_VERSION) fetch(request, size_field, socket);
  else error(EXIT_FAILURE, 0, "API %d is not served in version %d", key, version);
}

/* Connections. The sockets block, which is safe because the bench always reads its answers. */

/* Reads once and serves the requests that are whole. Returns false if the connection has ended. */
static bool receive(Connection *connection) {
  uint8_t *start = connection->received;
  ssize_t count = recv(connection->socket, start + connection->filled, REQUEST_BYTES_MAX - connection->filled, 0);
  if (count <= 0) return false;
  Bytes unread = {start, start + connection->filled + count};
  while (size_of(unread) >= 4 && size_of(unread) - 4 >= uint32_at(unread.at)) {
    serve(take(&unread, take_int(&unread, 4)), connection->socket);
  }
  send_answers(connection->socket, 0);
  connection->filled = size_of(unread);
  require(connection->filled < REQUEST_BYTES_MAX, "a request is too large");
  if (unread.at != start) memmove(start, unread.at, connection->filled);
  return true;
}

/* The listener is watched with no connection. */
static void watch(int poll, int socket, Connection *connection) {
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = connection};
  require(epoll_ctl(poll, EPOLL_CTL_ADD, socket, &event) == 0, "cannot watch a socket");
}

static void admit(int poll, int listener) {
  Connection *connection = calloc(1, sizeof(Connection));
  require(connection != NULL, "no memory for a connection");
  connection->socket = accept(listener, NULL, NULL);
  setsockopt(connection->socket, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  watch(poll, connection->socket, connection);
}

static int listen_on(int port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
  require(bind(listener, (struct sockaddr *)&address, sizeof address) == 0, "cannot bind the port");
  require(listen(listener, SOMAXCONN) == 0, "cannot listen");
  return listener;
}

int main(int argc, char **argv) {
  require(argc == 3, "usage: floor PORT DIRECTORY");
  require(chdir(argv[2]) == 0, "cannot open the directory");
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  signal(SIGPIPE, SIG_IGN);
  gzip = libdeflate_alloc_decompressor();
  zstd = ZSTD_createDCtx();
  require(gzip && zstd && LZ4F_createDecompressionContext(&lz4, LZ4F_VERSION) == 0, "no memory for the codecs");
  int poll = epoll_create1(0), listener = listen_on(atoi(argv[1]));
  watch(poll, listener, NULL);
  fputs("listening\n", stderr);
  for (;;) {
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(poll, events, EVENTS_MAX, -1);
    for (int index = 0; index < count; index++) {
      Connection *connection = events[index].data.ptr;
      if (connection == NULL) {
        admit(poll, listener);
      } else if (!receive(connection)) {
        close(connection->socket);
        free(connection);
      }
    }
  }
}
