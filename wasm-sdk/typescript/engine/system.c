/* What the C library asks of an operating system. There is none: time is the match's, and nothing else answers.
 * `build` has the linker take these functions in place of the library's own. */
#include <wasi/api.h>

#include "engine.h"

bool is_in_match;
double fixed_unix_ms;

__wasi_errno_t __wrap___wasi_clock_time_get(__wasi_clockid_t id, __wasi_timestamp_t precision, __wasi_timestamp_t *ns) {
    double ms = !is_in_match ? fixed_unix_ms : id == __WASI_CLOCKID_REALTIME ? rookery_unix() : rookery_now();
    *ns = (uint64_t)ms * 1000000;
    return 0;
}

/* Seeds of hash tables, which are part of the image: the same script must give the same module. */
__wasi_errno_t __wrap___wasi_random_get(uint8_t *bytes, __wasi_size_t len) {
    for (__wasi_size_t i = 0; i < len; i++) bytes[i] = (i + 1) * 0x9e3779b1u >> 24;
    return 0;
}

__wasi_errno_t __wrap___wasi_fd_close(__wasi_fd_t fd) { return __WASI_ERRNO_BADF; }
__wasi_errno_t __wrap___wasi_fd_fdstat_get(__wasi_fd_t fd, __wasi_fdstat_t *stat) { return __WASI_ERRNO_BADF; }
__wasi_errno_t __wrap___wasi_fd_seek(__wasi_fd_t fd, __wasi_filedelta_t by, __wasi_whence_t from, __wasi_filesize_t *at) { return __WASI_ERRNO_BADF; }
__wasi_errno_t __wrap___wasi_fd_write(__wasi_fd_t fd, const __wasi_ciovec_t *parts, size_t len, __wasi_size_t *written) { return __WASI_ERRNO_BADF; }
