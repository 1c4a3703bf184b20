// Preloaded into the backup daemon, so that the real archiver writes a day's segments in minutes. Instead of sleeping
// for `interval`, the thread that reads the binlog waits until the benchmark opens the FIFO named by ARCHIVE_TRIGGER.
// The daemon's other threads keep their normal pace.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static __thread int is_archiver;

int open64(const char *path, int flags, ...) {
    va_list arguments;
    va_start(arguments, flags);
    mode_t mode = va_arg(arguments, mode_t);
    va_end(arguments);
    is_archiver |= strstr(path, "/mysql-bin.") != NULL;
    return openat(AT_FDCWD, path, flags, mode);
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *duration, struct timespec *remaining) {
    if (!is_archiver) return syscall(SYS_clock_nanosleep, clock, flags, duration, remaining) == 0 ? 0 : errno;
    close(openat(AT_FDCWD, getenv("ARCHIVE_TRIGGER"), O_RDONLY | O_CLOEXEC));
    return 0;
}

// Older versions of Rust sleep with this function.
int nanosleep(const struct timespec *duration, struct timespec *remaining) {
    return clock_nanosleep(CLOCK_MONOTONIC, 0, duration, remaining) == 0 ? 0 : -1;
}
