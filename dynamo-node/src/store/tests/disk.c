// What a disk has of a store's journal when a sync fails once: the system tells of it, keeps what was to be written in memory as if it
// were on the disk, and never writes it. DISK names a file that gets what the disk has; the sync of number FAIL_AT fails.
// Syncs stand still while the file exists that STALL names, and say so in it; otherwise they then take no time, whatever the disk.
// The file that TABLE_SYNCS names gets a line for each sync of a table: its length then, and its path.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static off_t from = -1, to;
static int syncs;

static ssize_t path_of(int fd, char path[static 4096]) {
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t n = readlink(link, path, 4095);
  path[n < 0 ? 0 : n] = 0;
  return n;
}

static void note_table_sync(int fd) {
  char path[4096];
  struct stat file;
  if (!getenv("TABLE_SYNCS") || path_of(fd, path) < 0 || !strstr(path, "/tables/") || fstat(fd, &file)) return;
  int list = open(getenv("TABLE_SYNCS"), O_WRONLY | O_CREAT | O_APPEND, 0600);
  dprintf(list, "%lld %s\n", (long long)file.st_size, path);
  close(list);
}

static int is_journal(int fd) {
  char path[4096];
  ssize_t n = path_of(fd, path);
  return getenv("DISK") && n > 4 && !memcmp(path + n - 4, ".jnl", 4);
}

static void written(off_t begin, off_t end) {
  if (from < 0 || begin < from) from = begin;
  if (end > to) to = end;
}

ssize_t write(int fd, const void *bytes, size_t count) {
  ssize_t n = ((ssize_t(*)(int, const void *, size_t))dlsym(RTLD_NEXT, "write"))(fd, bytes, count);
  if (n > 0 && is_journal(fd)) {
    off_t end = lseek(fd, 0, SEEK_CUR);
    written(end - n, end);
  }
  return n;
}

ssize_t pwrite64(int fd, const void *bytes, size_t count, off_t at) {
  ssize_t n = ((ssize_t(*)(int, const void *, size_t, off_t))dlsym(RTLD_NEXT, "pwrite64"))(fd, bytes, count, at);
  if (n > 0 && is_journal(fd)) written(at, at + n);
  return n;
}

static int synced(int fd, const char *how) {
  note_table_sync(fd);
  if (is_journal(fd)) {
    const char *stall = getenv("STALL");
    for (int file; stall && (file = open(stall, O_WRONLY)) >= 0; usleep(1000)) {
      if (pwrite(file, "!", 1, 0) != 1) abort();
      close(file);
    }
    if (stall) return 0;
    const char *fails = getenv("FAIL_AT");
    if (fails && ++syncs == atoi(fails)) {
      from = -1, to = 0;
      errno = EIO;
      return -1;
    }
    char path[64], byte;
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    int memory = open(path, O_RDONLY), disk = open(getenv("DISK"), O_WRONLY | O_CREAT, 0600);
    for (off_t at = from; from >= 0 && at < to && pread(memory, &byte, 1, at) == 1; at++) {
      if (pwrite(disk, &byte, 1, at) != 1) abort();
    }
    struct stat file;
    if (fstat(fd, &file) || ftruncate(disk, file.st_size)) abort();
    close(memory), close(disk);
    from = -1, to = 0;
  }
  return ((int (*)(int))dlsym(RTLD_NEXT, how))(fd);
}

int fsync(int fd) { return synced(fd, "fsync"); }
int fdatasync(int fd) { return synced(fd, "fdatasync"); }
