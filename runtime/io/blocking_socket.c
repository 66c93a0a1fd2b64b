// SPDX-License-Identifier: Apache-2.0
#include "runtime/io/blocking_socket.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "runtime/base/minmax.h"

// Waits for `event` until the socket's timeout. Returns false with errno, which is EAGAIN then.
static bool wait_for(int fd, short event)
{
    struct timeval limit;
    socklen_t size = sizeof limit;

    if (getsockopt(fd, SOL_SOCKET, event == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO, &limit, &size) != 0)
        return false;
    int ms = (int)min_i64((int64_t)limit.tv_sec * 1000 + limit.tv_usec / 1000, INT_MAX);
    int ready = poll(&(struct pollfd){.fd = fd, .events = event}, 1, ms > 0 ? ms : -1);
    if (ready == 0)
        errno = EAGAIN;
    return ready > 0;
}

// Connects a non-blocking socket. Returns 0 or an errno value.
static int establish(int fd, const struct addrinfo *address)
{
    int why;
    socklen_t size = sizeof why;

    if (connect(fd, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS)
        return errno;
    if (!wait_for(fd, POLLOUT))
        return errno == EAGAIN ? ETIMEDOUT : errno;
    return getsockopt(fd, SOL_SOCKET, SO_ERROR, &why, &size) == 0 ? why : errno;
}

int blocking_socket_connect(const struct addrinfo *address, int64_t ms)
{
    struct timeval limit = {.tv_sec = ms / 1000, .tv_usec = (ms % 1000) * 1000};
    int on = 1, fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

    if (fd < 0)
        return -1;
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on); // TLS sends its records one by one
    int why = establish(fd, address);
    if (why != 0) {
        close(fd);
        errno = why;
        return -1;
    }
    fcntl(fd, F_SETFL, 0); // clears O_NONBLOCK
    return fd;
}

ssize_t blocking_socket_send(int fd, struct bytes data)
{
    for (size_t done = 0; done < data.n;) {
        if (!wait_for(fd, POLLOUT))
            return -1;
        ssize_t sent = send(fd, data.p + done, data.n - done, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN)
            return -1;
        done += sent > 0 ? (size_t)sent : 0;
    }
    return (ssize_t)data.n;
}

ssize_t blocking_socket_receive(int fd, void *p, size_t n)
{
    while (wait_for(fd, POLLIN)) {
        ssize_t received = recv(fd, p, n, MSG_DONTWAIT);
        if (received >= 0 || errno != EAGAIN)
            return received;
    }
    return -1;
}
