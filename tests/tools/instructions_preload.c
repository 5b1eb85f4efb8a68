// The library that tests/tools/instructions preloads into the programs that it measures.
#define _GNU_SOURCE
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include <valgrind/callgrind.h>

// Clocks and timers are slowed down about as much as callgrind slows down the program. With real time, the ticks of the roles
// added up to 20 % on a busy machine.
enum { slowdown = 100, ns_per_second = 1000000000 };

static struct timespec scaled(struct timespec time, int64_t factor, int64_t divisor) {
  int64_t ns = ((int64_t) time.tv_sec * ns_per_second + time.tv_nsec) * factor / divisor;
  return (struct timespec){ns / ns_per_second, ns % ns_per_second};
}

int clock_gettime(clockid_t clock, struct timespec* now) {
  if (syscall(SYS_clock_gettime, clock, now) != 0)
    return -1;
  *now = scaled(*now, 1, slowdown);
  now->tv_sec += 3000000000; // Threads would spin if their absolute deadlines were in the kernel's past.
  return 0;
}

// The event loop sets only relative times.
int timerfd_settime(int timer, int flags, const struct itimerspec* next, struct itimerspec* previous) {
  struct itimerspec slow = {scaled(next->it_interval, slowdown, 1), scaled(next->it_value, slowdown, 1)};
  return syscall(SYS_timerfd_settime, timer, flags, &slow, previous);
}

// Many containers forbid io_uring, and the figures must be the same there.
int io_uring_queue_init(unsigned entries, void* ring, unsigned flags) {
  return -ENOSYS;
}

// For each byte on the socket, dumps the counts and returns the byte. Counting starts with the first byte.
static void* serve_dumps(void* unused) {
  int control = atoi(getenv("SYNOD_DUMP_SOCKET"));
  for (char byte; read(control, &byte, 1) == 1;) {
    CALLGRIND_START_INSTRUMENTATION;
    CALLGRIND_DUMP_STATS;
    if (write(control, &byte, 1) != 1)
      break;
  }
  _exit(1); // The measuring script has exited.
}

__attribute__((constructor)) static void start(void) {
  pthread_t thread;
  if (RUNNING_ON_VALGRIND && pthread_create(&thread, NULL, serve_dumps, NULL) != 0) // Valgrind's launcher loads this library too.
    abort();
}
