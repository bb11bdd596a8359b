/*
 * Lets the file IMAGE appear at the file TARGET as a cloud volume: each read and write waits in one queue behind limits of
 * bytes and operations, and then takes a fixed latency. It speaks the kernel's FUSE protocol, and needs root.
 *
 *   volume-device IMAGE TARGET
 *
 * A line "LATENCY_US BYTES_PER_S OPERATIONS_PER_S" on the standard input sets the limits, and "0 0 0" lifts them. Each
 * line is answered with the counts since the one before. The program ends with its standard input.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define REQUEST_BYTES_MAX (256 * 1024)
#define QUEUE_MAX 4096

typedef struct {
  uint64_t unique, position;
  uint32_t bytes;
  int is_write;
  double due;
} Waiting;

static int kernel, image;
static double latency, bytes_per_s, operations_per_s, busy_until;
static Waiting queue[QUEUE_MAX];
static unsigned long head, tail, queued_bytes;
static struct {
  unsigned long operations, read_bytes, written_bytes, met_operations, peak_bytes;
} counts;
static char request[REQUEST_BYTES_MAX + 4096], content[REQUEST_BYTES_MAX];

static void fail(const char *what) {
  perror(what);
  exit(1);
}

static double seconds(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (double)time.tv_sec + (double)time.tv_nsec * 1e-9;
}

static void answer(uint64_t unique, int error, void *body, size_t size) {
  struct fuse_out_header header = {.len = (uint32_t)(sizeof header + size), .error = -error, .unique = unique};
  struct iovec parts[] = {{&header, sizeof header}, {body, size}};
  if (writev(kernel, parts, 2) < 0 && errno != ENOENT) fail("answer");
}

static void enqueue(Waiting transfer) {
  if (tail - head == QUEUE_MAX || transfer.bytes > REQUEST_BYTES_MAX) exit(1);
  transfer.due = seconds();
  if (bytes_per_s > 0) {
    double by_bytes = transfer.bytes / bytes_per_s, by_count = 1 / operations_per_s;
    if (busy_until < transfer.due) busy_until = transfer.due;
    busy_until += by_bytes > by_count ? by_bytes : by_count;
    transfer.due = busy_until + latency;
  }
  queue[tail++ % QUEUE_MAX] = transfer;
  queued_bytes += transfer.bytes;
  if (queued_bytes > counts.peak_bytes) counts.peak_bytes = queued_bytes;
  counts.met_operations += tail - head;
}

static void finish_oldest(void) {
  Waiting transfer = queue[head++ % QUEUE_MAX];
  queued_bytes -= transfer.bytes;
  counts.operations++;
  *(transfer.is_write ? &counts.written_bytes : &counts.read_bytes) += transfer.bytes;
  struct fuse_write_out written = {.size = transfer.bytes};
  ssize_t size = transfer.is_write ? (ssize_t)sizeof written : pread(image, content, transfer.bytes, (off_t)transfer.position);
  if (size < 0) fail("read of the image");
  answer(transfer.unique, 0, transfer.is_write ? (void *)&written : content, (size_t)size);
}

static void take_request(void) {
  if (read(kernel, request, sizeof request) < 0) {
    if (errno == ENODEV) exit(0);
    return;
  }
  const struct fuse_in_header *header = (void *)request;
  const void *body = header + 1;
  switch (header->opcode) {
  case FUSE_INIT: {
    struct fuse_init_out init = {.major = 7, .minor = 31, .max_background = 256, .congestion_threshold = 256,
                                 .flags = FUSE_ASYNC_READ | FUSE_ASYNC_DIO | FUSE_BIG_WRITES | FUSE_MAX_PAGES,
                                 .max_write = REQUEST_BYTES_MAX, .max_pages = (uint16_t)(REQUEST_BYTES_MAX / getpagesize())};
    answer(header->unique, 0, &init, sizeof init);
    break;
  }
  case FUSE_GETATTR: {
    struct fuse_attr_out out = {.attr_valid = 86400, .attr = {.ino = FUSE_ROOT_ID, .mode = S_IFREG | 0600, .nlink = 1}};
    out.attr.size = (uint64_t)lseek(image, 0, SEEK_END);
    answer(header->unique, 0, &out, sizeof out);
    break;
  }
  case FUSE_OPEN:
    answer(header->unique, 0, &(struct fuse_open_out){0}, sizeof(struct fuse_open_out));
    break;
  case FUSE_READ: {
    const struct fuse_read_in *in = body;
    enqueue((Waiting){.unique = header->unique, .position = in->offset, .bytes = in->size});
    break;
  }
  case FUSE_WRITE: {
    const struct fuse_write_in *in = body;
    if (pwrite(image, in + 1, in->size, (off_t)in->offset) != (ssize_t)in->size) fail("write to the image");
    enqueue((Waiting){.unique = header->unique, .bytes = in->size, .is_write = 1});
    break;
  }
  case FUSE_FORGET:
  case FUSE_BATCH_FORGET:
  case FUSE_INTERRUPT:
    break;
  default:
    /* The kernel takes this answer to an fsync for a success, which suits a volume without a volatile cache. */
    answer(header->unique, ENOSYS, NULL, 0);
  }
}

static void take_limits(void) {
  char line[128] = {0};
  if (read(STDIN_FILENO, line, sizeof line - 1) <= 0) exit(0);
  if (sscanf(line, "%lf %lf %lf", &latency, &bytes_per_s, &operations_per_s) != 3) exit(1);
  latency *= 1e-6;
  printf("{\"operations\":%lu,\"readBytes\":%lu,\"writtenBytes\":%lu,\"meanOperations\":%.2f,\"peakBytes\":%lu}\n",
         counts.operations, counts.read_bytes, counts.written_bytes,
         (double)counts.met_operations / (double)(counts.operations + 1), counts.peak_bytes);
  fflush(stdout);
  counts = (typeof(counts)){0};
}

int main(int count, char **arguments) {
  char options[96];
  if (count != 3 || (image = open(arguments[1], O_RDWR)) < 0) fail("the image");
  if ((kernel = open("/dev/fuse", O_RDWR | O_NONBLOCK)) < 0) fail("/dev/fuse");
  snprintf(options, sizeof options, "fd=%d,rootmode=%o,user_id=0,group_id=0", kernel, S_IFREG);
  if (mount("volume", arguments[2], "fuse", 0, options) < 0) fail("mount");
  for (;;) {
    while (head < tail && queue[head % QUEUE_MAX].due <= seconds()) finish_oldest();
    double left = head < tail ? queue[head % QUEUE_MAX].due - seconds() : 1;
    if (left < 0) left = 0;
    struct timespec timeout = {(time_t)left, (long)((left - (double)(time_t)left) * 1e9)};
    struct pollfd inputs[] = {{kernel, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    if (ppoll(inputs, 2, &timeout, NULL) <= 0) continue;
    if (inputs[0].revents != 0) take_request();
    if (inputs[1].revents != 0) take_limits();
  }
}
