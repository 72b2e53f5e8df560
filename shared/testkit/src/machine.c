/* With this library in LD_PRELOAD, a program sees MACHINE_PROCESSORS processors. While the file MACHINE_SLOW_WHILE exists,
   each pread takes MACHINE_READ_US longer, each fsync MACHINE_SYNC_US and each fdatasync MACHINE_COMMIT_US.
   Zero changes nothing. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

static int setting(const char *name) {
    const char *value = getenv(name);
    return value ? atoi(value) : 0;
}

static void delay(const char *name) {
    const char *marker = getenv("MACHINE_SLOW_WHILE");
    if (setting(name) && marker && access(marker, F_OK) == 0) {
        usleep(setting(name));
    }
}

int sched_getaffinity(pid_t pid, size_t size, cpu_set_t *set) {
    int count = setting("MACHINE_PROCESSORS");
    CPU_ZERO_S(size, set);
    for (int cpu = 0; cpu < count; cpu++) {
        CPU_SET_S(cpu, size, set);
    }
    return count || syscall(SYS_sched_getaffinity, pid, size, set) >= 0 ? 0 : -1;
}

/* Rust would lower the count to a container's quota. */
int open64(const char *path, int flags, ...) {
    if ((strstr(path, "/cpu.max") || strstr(path, "/cpu.cfs_quota_us")) && setting("MACHINE_PROCESSORS")) {
        errno = ENOENT;
        return -1;
    }
    va_list rest;
    va_start(rest, flags);
    mode_t mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(rest, mode_t) : 0;
    va_end(rest);
    return openat64(AT_FDCWD, path, flags, mode);
}

ssize_t pread64(int file, void *buffer, size_t size, off64_t offset) {
    delay("MACHINE_READ_US");
    return syscall(SYS_pread64, file, buffer, size, offset);
}

int fsync(int file) {
    delay("MACHINE_SYNC_US");
    return (int)syscall(SYS_fsync, file);
}

int fdatasync(int file) {
    delay("MACHINE_COMMIT_US");
    return (int)syscall(SYS_fdatasync, file);
}

/* The store first tries the page cache with preadv2(RWF_NOWAIT). That is a raw system call, so only a filter can make it miss. */
__attribute__((constructor)) static void hide_page_cache(void) {
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_preadv2, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAGAIN),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
    if (setting("MACHINE_READ_US") &&
        (prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) || prctl(PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &filter))) {
        perror("cannot emulate read latency: seccomp");
        _exit(1);
    }
}
