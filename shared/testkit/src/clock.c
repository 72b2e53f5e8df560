/* With this library in LD_PRELOAD, the wall clock is CLOCK_AHEAD_S seconds ahead, and each sync takes SYNC_MS longer.
   Syncs hang while the file SYNC_HANGS_WHILE exists. The monotonic clock is unchanged. */
#define _GNU_SOURCE
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t which, struct timespec *time) {
    int failed = (int)syscall(SYS_clock_gettime, which, time);
    const char *ahead = getenv("CLOCK_AHEAD_S");
    if (!failed && ahead && (which == CLOCK_REALTIME || which == CLOCK_REALTIME_COARSE)) {
        time->tv_sec += atol(ahead);
    }
    return failed;
}

/* Redis reads the time this way. */
int gettimeofday(struct timeval *restrict time, void *restrict zone) {
    (void)zone;
    struct timespec now;
    int failed = clock_gettime(CLOCK_REALTIME, &now);
    *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
    return failed;
}

int fdatasync(int file) {
    const char *delay = getenv("SYNC_MS");
    if (delay) {
        usleep(atoi(delay) * 1000);
    }
    const char *marker = getenv("SYNC_HANGS_WHILE");
    while (marker && access(marker, F_OK) == 0) {
        usleep(50000);
    }
    return (int)syscall(SYS_fdatasync, file);
}
