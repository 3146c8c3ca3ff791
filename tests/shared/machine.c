/* A library for LD_PRELOAD. It gives a process the host name MACHINE_HOST, and moves its wall clock by the seconds in the file
 * MACHINE_CLOCK. */
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static volatile int64_t *offset;
static char host[64];

__attribute__((constructor)) static void load(void) {
    int file = open(getenv("MACHINE_CLOCK"), O_RDONLY | O_CLOEXEC);
    offset = mmap(NULL, sizeof *offset, PROT_READ, MAP_SHARED, file, 0);
    close(file);
    strncpy(host, getenv("MACHINE_HOST"), sizeof host - 1);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    int result = syscall(SYS_clock_gettime, clock, now);
    if (result == 0 && offset && clock == CLOCK_REALTIME) now->tv_sec += *offset;
    return result;
}

time_t time(time_t *copy) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    if (copy) *copy = now.tv_sec;
    return now.tv_sec;
}

/* Debian's cron sleeps until the next minute, which a moved clock brings sooner. */
unsigned sleep(unsigned seconds) {
    for (time_t end = time(NULL) + seconds; time(NULL) < end;) usleep(20000);
    return 0;
}

int gethostname(char *name, size_t size) {
    strncpy(name, host, size);
    return 0;
}
