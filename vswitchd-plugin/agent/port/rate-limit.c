/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/port/rate-limit.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "agent/port/session.h"
#include "agent/util/memfd.h"
#include "base/clock.h"
#include "common/value.h"
#include "openvswitch/dynamic-string.h"
#include "openvswitch/json.h"
#include "openvswitch/vlog.h"
#include "util.h"
#include "wire/rate.h"

VLOG_DEFINE_THIS_MODULE(pvrdma_rate_limit);

static struct vlog_rate_limit rl = VLOG_RATE_LIMIT_INIT(5, 20);

/* The bucket's size, as time at the port's rate.  A sender that sleeps is
 * woken a few milliseconds late, and would not reach the rate with less than
 * the minimum. */
#define DEFAULT_BURST_NS (20 * CLOCK_NS_PER_MS)
#define MIN_BURST_NS (4 * CLOCK_NS_PER_MS)
#define MAX_BURST_NS (CLOCK_NS_PER_S * 24 * 3600)

#define BITS_PER_KBIT UINT64_C(1000)

/* Settings. */

static void
consider(struct rate_limit *limit, uint64_t rate, const char *setting)
{
    if (rate && (!limit->wanted || rate < limit->wanted)) {
        limit->wanted = rate;
        limit->setting = setting;
    }
}

static uint64_t
burst_ns_of(uint64_t kbits, uint64_t rate)
{
    double bits = (double) (kbits * BITS_PER_KBIT);
    double ns = bits * CLOCK_NS_PER_S / (double) rate;

    return !kbits ? DEFAULT_BURST_NS
           : (uint64_t) MIN(MAX(ns, MIN_BURST_NS), MAX_BURST_NS);
}

/* Derives the limit of 'port' from its settings.  Returns true if its sessions
 * have to be told. */
bool
rate_limit_update(struct port *port)
{
    const struct policing *own = &port->policing;
    const struct policing *companion = &port->companion_policing;
    struct rate_limit *limit = &port->limit;
    const struct rate_limit old = *limit;

    limit->wanted = 0;
    consider(limit, port->options.max_rate, "options:max-rate");
    consider(limit, own->rate_kbps * BITS_PER_KBIT, "ingress_policing_rate");
    consider(limit, companion->rate_kbps * BITS_PER_KBIT,
             "the companion's ingress_policing_rate");

    /* A port in native mode cannot leave its HCA. */
    limit->rate = port_is_native(port) ? 0 : limit->wanted;
    limit->burst_ns = !limit->rate ? 0
                      : burst_ns_of(own->burst_kb ? own->burst_kb
                                                  : companion->burst_kb,
                                    limit->rate);
    if (limit->rate != old.rate && limit->bucket) {
        /* Senders give up what they have reserved at the old rate. */
        atomic_store(&limit->bucket->free_ns, 0);
    }
    return limit->rate != old.rate || limit->burst_ns != old.burst_ns;
}

void
rate_limit_uninit(struct rate_limit *limit)
{
    if (limit->bucket) {
        munmap(limit->bucket, sizeof *limit->bucket);
        close(limit->fd);
    }
}

/* Sessions. */

/* Takes 'fd'.  Returns 0 or a positive errno. */
static int
map_bucket(struct rate_limit *limit, int fd)
{
    void *bucket = mmap(NULL, sizeof *limit->bucket, PROT_READ | PROT_WRITE,
                        MAP_SHARED, fd, 0);

    if (bucket == MAP_FAILED) {
        int error = errno;

        close(fd);
        return error;
    }
    limit->bucket = bucket;
    limit->fd = fd;
    return 0;
}

/* Returns 0 or a positive errno. */
static int
make_bucket(struct rate_limit *limit)
{
    int fd = -1;
    int error = memfd_create_sealed("pvrdma-rate", sizeof *limit->bucket, &fd);

    return error ? error : map_bucket(limit, fd);
}

/* Lets the sessions of two ports have one rate together.  'limit' has no
 * bucket yet.  Without a descriptor, each port keeps a rate of its own. */
void
rate_limit_share(struct rate_limit *limit, struct rate_limit *other)
{
    int fd = other->bucket || !make_bucket(other)
             ? fcntl(other->fd, F_DUPFD_CLOEXEC, 0) : -1;

    if (fd >= 0) {
        map_bucket(limit, fd);
    }
}

/* Tells 's' the limit of its port, if its library knows limits.  Returns false
 * if the agent cannot, and has ended the session: its endpoint comes again. */
bool
rate_limit_tell(struct session *s)
{
    struct rate_limit *limit = &s->port->limit;
    struct port_msg_rate msg = { .rate = limit->rate,
                                 .burst_ns = limit->burst_ns };

    int error = limit->rate && !limit->bucket ? make_bucket(limit) : 0;
    if (error) {
        VLOG_WARN_RL(&rl, "%s: no memory or descriptor for the rate limit: %s",
                     s->port->name, ovs_strerror(error));
        session_kill(s);
        return false;
    }
    port_msg_init(&msg.hdr, PORT_MSG_RATE, sizeof msg, 0);
    session_send(s, &msg, sizeof msg, &limit->fd, limit->rate != 0);
    return true;
}

/* Reports. */

/* Returns for how long some sender of the port has waited, as they claim. */
uint64_t
rate_limit_get_waited_ns(const struct rate_limit *limit)
{
    return limit->bucket ? atomic_load(&limit->bucket->waited_ns) : 0;
}

/* Appends a sentence to 'ds' if the limit of 'port' is not fully in force. */
void
rate_limit_put_warning(const struct port *port, struct ds *ds)
{
    const struct rate_limit *limit = &port->limit;
    const char *separator = ds->length ? ".  " : "";

    if (limit->wanted && !limit->rate) {
        ds_put_format(ds, "%s%s of %s is not in force: a port in native mode "
                      "sends by its HCA; limit the rate there, or remove "
                      "options:ids=native", separator, limit->setting,
                      port->name);
    }
}

/* Adds the limit that is in force, if any, to 'object'. */
void
rate_limit_put_json(const struct rate_limit *limit, struct json *object)
{
    if (limit->rate) {
        uint64_t waited_ms = rate_limit_get_waited_ns(limit) / CLOCK_NS_PER_MS;

        json_object_put(object, "max_rate_bits_s",
                        json_integer_create((long long int) limit->rate));
        json_object_put_string(object, "max_rate_by", limit->setting);
        json_object_put(object, "max_rate_waited_ms",
                        json_integer_create((long long int) waited_ms));
    }
}
