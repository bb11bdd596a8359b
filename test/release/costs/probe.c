/*
 * Loaded into nodes and commands by LD_PRELOAD; `probe.ts` is its other half. It stands between a process and the C
 * library, so it also sees the calls of the addon and of koffi. It has four jobs:
 *
 * - It counts the operations on files below COSTS_DATA.
 * - It replaces the clocks by one that only the test advances.
 * - It reports every page as cached, because a node reads ahead where the kernel has happened to drop one.
 * - It holds each fsync of those files until the test ends it. Nothing is really synced.
 *
 * The test sends SIGURG after it has changed the shared page.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <signal.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* The file COSTS_PAGE, which all processes share with the test. `FIELDS` in probe.ts has the same order. */
static struct {
  _Atomic int64_t now_ms, monotonic_start_ms, wall_start_ms, fsync_round, held_fsyncs;
  _Atomic int64_t bytes_read, bytes_written, file_operations, fsyncs;
  /* By COSTS_SLOT: the time of the next timer of the process's main thread, or 0 if it has none. */
  _Atomic int64_t due_ms[];
} *page;
static const char *data;
static int slot;

/* The function of the C library that has this name. */
#define REAL(name) ({ static typeof(name) *real; real = real ?: dlsym(RTLD_NEXT, #name); real; })

/* Libraries call the functions below before the constructor has run, so each of them attaches first. */
__attribute__((constructor)) static void attach(void) {
  if (page != NULL) return;
  data = getenv("COSTS_DATA");
  slot = atoi(getenv("COSTS_SLOT"));
  int file = openat(AT_FDCWD, getenv("COSTS_PAGE"), O_RDWR);
  page = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (page == MAP_FAILED) abort();
  close(file);
  /* Without the test, the clock would stand still for ever. */
  prctl(PR_SET_PDEATHSIG, SIGKILL);
}

/* Files. */

static bool is_data(const char *path) {
  attach();
  return path != NULL && strncmp(path, data, strlen(data)) == 0;
}

static bool is_data_file(int file) {
  char link[32], path[PATH_MAX];
  int error = errno;
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t length = readlink(link, path, sizeof path - 1);
  errno = error;
  path[length < 0 ? 0 : length] = 0;
  return is_data(path);
}

#define OPERATION(type, name, parameters, is_counted, ...) \
  type name parameters { \
    if (is_counted) page->file_operations++; \
    return REAL(name)(__VA_ARGS__); \
  }

OPERATION(int, access, (const char *path, int mode), is_data(path), path, mode)
OPERATION(int, mkdir, (const char *path, mode_t mode), is_data(path), path, mode)
OPERATION(int, rmdir, (const char *path), is_data(path), path)
OPERATION(int, unlink, (const char *path), is_data(path), path)
OPERATION(int, link, (const char *from, const char *to), is_data(to), from, to)
OPERATION(int, rename, (const char *from, const char *to), is_data(to), from, to)
OPERATION(int, ftruncate64, (int file, off64_t size), is_data_file(file), file, size)
OPERATION(DIR *, opendir, (const char *path), is_data(path), path)
OPERATION(int, scandir64,
          (const char *path, struct dirent64 ***list, int (*filter)(const struct dirent64 *),
           int (*order)(const struct dirent64 **, const struct dirent64 **)),
          is_data(path), path, list, filter, order)

int open64(const char *path, int flags, ...) {
  va_list rest;
  va_start(rest, flags);
  int mode = va_arg(rest, int);
  va_end(rest);
  if (is_data(path)) page->file_operations++;
  return REAL(open64)(path, flags, mode);
}

/* An idle node looks at each log directory, which is a folder of COSTS_DATA, and at its lock files every second. */
static bool is_watched(const char *path) {
  return strrchr(path, '/') == path + strlen(data) || strstr(path, "/.lock") != NULL;
}

/* Node makes every kind of stat as a raw statx, with a path or with a descriptor. */
long syscall(long number, ...) {
  long a[6];
  va_list rest;
  va_start(rest, number);
  for (int index = 0; index < 6; index++) a[index] = va_arg(rest, long);
  va_end(rest);
  const char *path = (const char *)a[1];
  if (number == SYS_statx && (is_data(path) ? !is_watched(path) : is_data_file(a[0]))) page->file_operations++;
  return REAL(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}

#define TRANSFER(name, counter, parameters, ...) \
  ssize_t name parameters { \
    ssize_t bytes = REAL(name)(__VA_ARGS__); \
    if (bytes >= 0 && is_data_file(file)) { \
      page->file_operations++; \
      page->counter += bytes; \
    } \
    return bytes; \
  }

#define TRANSFERS(verb, counter, Bytes) \
  TRANSFER(verb, counter, (int file, Bytes *memory, size_t size), file, memory, size) \
  TRANSFER(p##verb, counter, (int file, Bytes *memory, size_t size, off_t at), file, memory, size, at) \
  TRANSFER(p##verb##64, counter, (int file, Bytes *memory, size_t size, off64_t at), file, memory, size, at) \
  TRANSFER(verb##v, counter, (int file, const struct iovec *parts, int count), file, parts, count) \
  TRANSFER(p##verb##v64, counter, (int file, const struct iovec *parts, int count, off64_t at), file, parts, count, at)

TRANSFERS(read, bytes_read, void)
TRANSFERS(write, bytes_written, const void)
TRANSFER(sendfile, bytes_read, (int socket, int file, off_t *at, size_t size), socket, file, at, size)

int mincore(void *address, size_t size, unsigned char *pages) {
  (void)address;
  size_t page_bytes = (size_t)getpagesize();
  memset(pages, 1, (size + page_bytes - 1) / page_bytes);
  return 0;
}

/* Fsyncs. */

static void wake(int signal) {
  (void)signal;
  int error = errno;
  syscall(SYS_futex, &page->fsync_round, FUTEX_WAKE, INT_MAX);
  errno = error;
}

int fsync(int file) {
  if (!is_data_file(file)) return 0;
  signal(SIGURG, wake);
  int64_t round = page->fsync_round;
  page->fsyncs++;
  page->held_fsyncs++;
  while (page->fsync_round == round) syscall(SYS_futex, &page->fsync_round, FUTEX_WAIT, (int32_t)round, NULL);
  page->held_fsyncs--;
  return 0;
}

int fdatasync(int file) {
  return fsync(file);
}

/* Time. */

int clock_gettime(clockid_t clock, struct timespec *time) {
  bool is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
  if (!is_wall && clock != CLOCK_MONOTONIC && clock != CLOCK_MONOTONIC_COARSE)
    return syscall(SYS_clock_gettime, clock, time);
  attach();
  int64_t ms = page->now_ms + (is_wall ? page->wall_start_ms : page->monotonic_start_ms);
  *time = (struct timespec){ms / 1000, ms % 1000 * 1000000};
  return 0;
}

int gettimeofday(struct timeval *restrict time, void *restrict zone) {
  (void)zone;
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
  return 0;
}

/* The main thread waits without a time limit. SIGURG interrupts the wait, and libuv then looks at the clock again. */
int epoll_pwait(int poll, struct epoll_event *events, int count, int timeout_ms, const sigset_t *mask) {
  if (timeout_ms == 0 || gettid() != getpid()) return REAL(epoll_pwait)(poll, events, count, timeout_ms, mask);
  /* Node resets all handlers while it starts, so the constructor cannot set this one. */
  signal(SIGURG, wake);
  page->due_ms[slot] = timeout_ms < 0 ? 0 : page->now_ms + timeout_ms;
  int ready = REAL(epoll_pwait)(poll, events, count, -1, mask);
  page->due_ms[slot] = 0;
  return ready;
}
