// A failpoint for LD_PRELOAD. The process sends itself FAILPOINT_SIGNAL when it first writes FAILPOINT_TEXT to stdout or stderr,
// so the signal arrives before the process does anything else.
#define _GNU_SOURCE
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t write(int fd, const void *bytes, size_t size) {
    static int has_fired;
    const char *text = getenv("FAILPOINT_TEXT"), *number = getenv("FAILPOINT_SIGNAL");
    int is_output = fd == STDOUT_FILENO || fd == STDERR_FILENO;
    ssize_t written = syscall(SYS_write, fd, bytes, size);
    if (is_output && !has_fired && text && number && memmem(bytes, size, text, strlen(text))) {
        has_fired = 1;
        raise(atoi(number));
    }
    return written;
}
