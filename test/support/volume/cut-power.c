// Usage: cut-power PID... -- MOUNT_POINT...
//
// Kills the processes, and then stops the file systems without writing their dirty pages or their journals. A process
// with a pending SIGKILL never returns from a system call, so it acknowledges nothing after a disk's state is fixed.
// The program does not wait for the processes to end, because their running fsyncs would then always finish.
#define _GNU_SOURCE
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

// ext4 and XFS have the same request and the same flag. Older kernel headers declare neither.
#define SHUTDOWN _IOR('X', 125, uint32_t)
constexpr uint32_t NO_LOG_FLUSH = 2;

[[noreturn]] static void fail(const char *subject) {
  perror(subject);
  exit(1);
}

int main(int count, char **words) {
  int at = 1;
  for (; at < count && strcmp(words[at], "--") != 0; at++) {
    const long pid = strtol(words[at], nullptr, 10);
    if (pid <= 1 || kill((pid_t)pid, SIGKILL) != 0) fail(words[at]);
  }
  for (at++; at < count; at++) {
    const int folder = open(words[at], O_RDONLY | O_DIRECTORY);
    if (folder < 0 || ioctl(folder, SHUTDOWN, &NO_LOG_FLUSH) != 0) fail(words[at]);
  }
}
