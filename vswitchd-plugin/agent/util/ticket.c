/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "agent/util/ticket.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "openvswitch/dynamic-string.h"
#include "util.h"

/* Each use of the key begins its input with a label of its own, so that a MAC
 * made for one use is worth nothing in another. */
#define LABEL_TICKET "ticket"
#define LABEL_NAMESPACE "namespace"
#define LABEL_PORT "port"
#define LABEL_UPLINK "uplink"

static int
create_key(const char *path, struct host_key *key)
{
    char *tmp = xasprintf("%s.tmp", path);
    int error = 0;

    unlink(tmp);
    int fd = open(tmp, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        error = errno;
    } else {
        if (getrandom(key->bytes, sizeof key->bytes, 0)
            != sizeof key->bytes) {
            error = EIO;
        } else if (write(fd, key->bytes, sizeof key->bytes)
                   != sizeof key->bytes) {
            error = errno ? errno : EIO;
        } else if (fsync(fd) || link(tmp, path)) {
            error = errno;
        }
        close(fd);
        unlink(tmp);
    }
    free(tmp);
    return error;
}

/* Reads the host's key from 'path', or makes one there; '*createdp' says
 * which.  Returns 0 or a positive errno: EPERM if others than this user and
 * 'trusted' could have read the key, EINVAL if the file is no key. */
int
host_key_load(const char *path, uid_t trusted, struct host_key *key,
              bool *createdp)
{
    *createdp = false;
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0 && errno == ENOENT) {
        *createdp = true;
        return create_key(path, key);
    } else if (fd < 0) {
        return errno;
    }

    struct stat s;
    int error = 0;
    if (fstat(fd, &s)) {
        error = errno;
    } else if (!S_ISREG(s.st_mode) || s.st_mode & 077
               || (s.st_uid != geteuid() && s.st_uid != trusted)) {
        error = EPERM;
    } else if (s.st_size != sizeof key->bytes
               || read(fd, key->bytes, sizeof key->bytes)
                  != sizeof key->bytes) {
        error = EINVAL;
    }
    close(fd);
    return error;
}

static void
compute_mac(const struct host_key *key, const char *label, const void *data,
            size_t size, uint8_t mac[PORT_TICKET_MAC_SIZE])
{
    struct ds input = DS_EMPTY_INITIALIZER;
    unsigned int mac_size = PORT_TICKET_MAC_SIZE;

    memcpy(ds_put_uninit(&input, strlen(label) + 1), label,
           strlen(label) + 1);
    memcpy(ds_put_uninit(&input, size), data, size);
    bool ok = HMAC(EVP_sha256(), key->bytes, sizeof key->bytes,
                   (const unsigned char *) ds_cstr(&input), input.length, mac,
                   &mac_size) != NULL;
    ovs_assert(ok);
    ds_destroy(&input);
}

static void
compute_port_mac(const struct host_key *key, const char *label,
                 const char *bridge, const char *port,
                 uint8_t mac[PORT_TICKET_MAC_SIZE])
{
    struct ds name = DS_EMPTY_INITIALIZER;

    ds_put_cstr(&name, bridge);
    ds_put_char(&name, '\0');
    ds_put_cstr(&name, port);
    compute_mac(key, label, ds_cstr(&name), name.length, mac);
    ds_destroy(&name);
}

static uint64_t
compute_number(const struct host_key *key, const char *label,
               const char *bridge, const char *port)
{
    uint8_t mac[PORT_TICKET_MAC_SIZE];
    uint64_t id = 0;

    compute_port_mac(key, label, bridge, port, mac);
    for (int i = 0; i < 8; i++) {
        id = id << 8 | mac[i];
    }
    return id ? id : 1;
}

/* Returns the namespace id of 'port' on switch 'bridge'; never 0. */
uint64_t
host_key_namespace(const struct host_key *key, const char *bridge,
                   const char *port)
{
    return compute_number(key, LABEL_NAMESPACE, bridge, port);
}

/* Returns what stands for 'port' of the RDMA device 'device' in tickets, which
 * have no room for its name; never 0. */
uint64_t
host_key_uplink(const struct host_key *key, const char *device, uint8_t port)
{
    char number[4];

    snprintf(number, sizeof number, "%u", port);
    return compute_number(key, LABEL_UPLINK, device, number);
}

/* Stores into 'id' what stands for 'port' on switch 'bridge' in tickets. */
void
host_key_port_id(const struct host_key *key, const char *bridge,
                 const char *port, uint8_t id[TICKET_ID_SIZE])
{
    uint8_t mac[PORT_TICKET_MAC_SIZE];

    compute_port_mac(key, LABEL_PORT, bridge, port, mac);
    memcpy(id, mac, TICKET_ID_SIZE);
}

/* Makes '*ticket' of '*body'. */
void
ticket_make(const struct host_key *key, const struct ticket_body *body,
            struct port_ticket *ticket)
{
    memcpy(ticket->body, body, sizeof *body);
    compute_mac(key, LABEL_TICKET, ticket->body, sizeof ticket->body,
                ticket->mac);
}

/* Checks '*ticket' and stores what it says into '*body'.  Returns 0, EACCES
 * if no agent of this host made it, EPROTONOSUPPORT if a newer one did. */
int
ticket_open(const struct host_key *key, const struct port_ticket *ticket,
            struct ticket_body *body)
{
    uint8_t mac[PORT_TICKET_MAC_SIZE];

    compute_mac(key, LABEL_TICKET, ticket->body, sizeof ticket->body, mac);
    if (CRYPTO_memcmp(mac, ticket->mac, sizeof mac)) {
        return EACCES;
    }
    memcpy(body, ticket->body, sizeof *body);
    return body->version == TICKET_VERSION ? 0 : EPROTONOSUPPORT;
}
