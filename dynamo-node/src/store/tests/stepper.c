// Stops a process before each operation that changes a file, until the test on its standard input answers.
// The test gets the inode that is about to be synced, or 0. Syncs are left to the test.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/socket.h>
#include <unistd.h>

// Held during each operation, so that no other thread changes a file while the test looks.
static pthread_mutex_t turn = PTHREAD_MUTEX_INITIALIZER;

static void begin(uint64_t synced_inode) {
  char answer;
  pthread_mutex_lock(&turn);
  if (send(0, &synced_inode, sizeof synced_inode, 0) != sizeof synced_inode || recv(0, &answer, 1, 0) != 1) abort();
}

static int is_file(int fd) {
  struct stat file;
  return !fstat(fd, &file) && S_ISREG(file.st_mode);
}

#define STEP(type, name, applies, parameters, arguments)                  \
  type name parameters {                                                  \
    type(*real) parameters = (type(*) parameters)dlsym(RTLD_NEXT, #name); \
    if (!(applies)) return real arguments;                                \
    begin(0);                                                             \
    type result = real arguments;                                         \
    pthread_mutex_unlock(&turn);                                          \
    return result;                                                        \
  }

STEP(ssize_t, write, is_file(fd), (int fd, const void *bytes, size_t count), (fd, bytes, count))
STEP(ssize_t, pwrite64, 1, (int fd, const void *bytes, size_t count, off64_t at), (fd, bytes, count, at))
STEP(int, ftruncate64, 1, (int fd, off64_t length), (fd, length))
STEP(int, rename, 1, (const char *from, const char *to), (from, to))
STEP(int, linkat, 1, (int a, const char *from, int b, const char *to, int flags), (a, from, b, to, flags))
STEP(int, unlink, 1, (const char *path), (path))
STEP(int, unlinkat, 1, (int dir, const char *path, int flags), (dir, path, flags))
STEP(int, mkdir, 1, (const char *path, mode_t mode), (path, mode))
STEP(int, rmdir, 1, (const char *path), (path))

int fsync(int fd) {
  struct stat file;
  if (fstat(fd, &file)) return -1;
  begin(file.st_ino);
  pthread_mutex_unlock(&turn);
  return 0;
}

int fdatasync(int fd) { return fsync(fd); }
