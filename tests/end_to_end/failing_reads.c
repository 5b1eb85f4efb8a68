// A preloaded library that fails reads with EIO. $READS_FAIL_IF_EXISTS names a file with three words: SUFFIX BEGIN END. While that
// file exists, a read fails if its path ends with SUFFIX, and if it touches a byte from BEGIN to before END.
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int fails(int file, long long offset, long long bytes) {
  char suffix[256], link[64], path[4096];
  long long begin = 0, end = 0;
  FILE* rule = fopen(getenv("READS_FAIL_IF_EXISTS"), "re");
  if (!rule)
    return 0;
  int words = fscanf(rule, "%255s %lld %lld", suffix, &begin, &end);
  fclose(rule);
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t length = readlink(link, path, sizeof path);
  if (words != 3 || length < (ssize_t)strlen(suffix))
    return 0;
  return memcmp(path + length - strlen(suffix), suffix, strlen(suffix)) == 0 && offset < end && offset + bytes > begin;
}

ssize_t pread(int file, void* into, size_t bytes, off_t offset) {
  if (!fails(file, offset, (long long)bytes))
    return syscall(SYS_pread64, file, into, bytes, offset);
  errno = EIO;
  return -1;
}

ssize_t pread64(int file, void* into, size_t bytes, off64_t offset) {
  return pread(file, into, bytes, offset);
}
