// Preloaded to imitate a network mount without locks, on which directories cannot be synced.
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

int flock(int file, int operation) {
    errno = ENOLCK;
    return -1;
}

int fsync(int file) {
    struct stat status;
    if (fstat(file, &status) == 0 && S_ISDIR(status.st_mode)) {
        errno = EINVAL;
        return -1;
    }
    return fdatasync(file);
}
