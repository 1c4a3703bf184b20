/* Preloaded into mariadbd by `ci/bench writes`. Replaces each flush with a sleep, so that every member seems to have a
 * network disk of its own. FLUSH_LATENCY_FILE names a file with the latency in microseconds, which may change at any
 * time. Nothing that the server writes is durable. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

static int latency_file = -1;

__attribute__((constructor)) static void open_latency_file(void) {
  const char *path = getenv("FLUSH_LATENCY_FILE");
  if (path) latency_file = open(path, O_RDONLY | O_CLOEXEC);
}

int fsync(int file) {
  uint32_t microseconds;
  (void)file;
  if (pread(latency_file, &microseconds, sizeof microseconds, 0) != sizeof microseconds) abort();
  return usleep(microseconds), 0;
}

int fdatasync(int file) { return fsync(file); }
