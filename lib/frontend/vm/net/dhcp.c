/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/net/dhcp.h"

#include <linux/if_ether.h>
#include <netinet/in.h>
#include <string.h>

#include "wire/checksum.h"
#include "wire/solicit.h"

/* A guest that loses its address loses its storage, so the lease outlasts any
 * stay on a host that does not answer.  The early renewal brings a changed
 * address or MTU. */
#define LEASE_S (365 * 24 * 3600)
#define RENEW_S 600
#define REBIND_S 1200

#define MIN_ANSWER 342          /* The headers, and BOOTP's 300 bytes. */
#define ROUTE_SIZE 9            /* Prefix length, destination and router. */

#define SERVER_PORT 67
#define CLIENT_PORT 68
#define BOOT_REQUEST 1
#define BOOT_REPLY 2
#define HARDWARE_ETHERNET 1
#define FLAG_BROADCAST 0x8000
#define COOKIE 0x63825363
#define FRAGMENT_BITS 0x3fff    /* "More fragments", and the offset. */

/* Offsets in the IPv4 header, in the UDP header, and in the message. */
enum {
    AT_IP_LENGTH = 2,
    AT_IP_FRAGMENT = 6,
    AT_IP_TTL = 8,
    AT_IP_PROTOCOL = 9,
    AT_IP_CHECKSUM = 10,
    AT_IP_SRC = 12,
    AT_IP_DST = 16,
    AT_IP_END = 20,

    AT_UDP_SRC = 0,
    AT_UDP_DST = 2,
    AT_UDP_LENGTH = 4,
    AT_UDP_END = 8,

    AT_OP = 0,
    AT_HTYPE = 1,
    AT_HLEN = 2,
    AT_XID = 4,
    AT_FLAGS = 10,
    AT_CIADDR = 12,
    AT_YIADDR = 16,
    AT_GIADDR = 24,
    AT_CHADDR = 28,
    AT_COOKIE = 236,
    AT_OPTIONS = 240,
};

enum dhcp_option {
    OPTION_PAD = 0,
    OPTION_MASK = 1,
    OPTION_MTU = 26,
    OPTION_WANTED = 50,
    OPTION_LEASE = 51,
    OPTION_TYPE = 53,
    OPTION_SERVER = 54,
    OPTION_RENEW = 58,
    OPTION_REBIND = 59,
    OPTION_ROUTES = 121,
    OPTION_END = 255,
};

static_assert(SOLICIT_MAX_ANSWER <= DHCP_MAX_ANSWER, "dhcp_answer_arp()");

/* Reads a big-endian number of 'size' bytes. */
static uint32_t
get(const uint8_t *p, size_t size)
{
    uint32_t value = 0;

    for (size_t i = 0; i < size; i++) {
        value = value << 8 | p[i];
    }
    return value;
}

static void
put(uint8_t *p, size_t size, uint32_t value)
{
    for (; size; value >>= 8) {
        p[--size] = (uint8_t) value;
    }
}

/* Returns the payload of 'frame', and stores its size, if the frame is a whole
 * datagram for a DHCP server.  Otherwise returns NULL.  The checksums are not
 * verified, because the frame has crossed no wire. */
static const uint8_t *
find_message(const uint8_t *frame, size_t size, size_t *sizep)
{
    if (size < ETH_HLEN + AT_IP_END
        || get(&frame[offsetof(struct ethhdr, h_proto)], 2) != ETH_P_IP) {
        return NULL;
    }

    const uint8_t *ip = &frame[ETH_HLEN];
    size_t header_size = (size_t) (ip[0] & 15) * 4;
    size_t ip_size = get(&ip[AT_IP_LENGTH], 2);
    if (ip[0] >> 4 != 4 || ip[AT_IP_PROTOCOL] != IPPROTO_UDP
        || get(&ip[AT_IP_FRAGMENT], 2) & FRAGMENT_BITS
        || header_size < AT_IP_END || ip_size < header_size + AT_UDP_END
        || ip_size > size - ETH_HLEN) {
        return NULL;
    }

    const uint8_t *udp = &ip[header_size];
    size_t udp_size = get(&udp[AT_UDP_LENGTH], 2);
    if (get(&udp[AT_UDP_DST], 2) != SERVER_PORT || udp_size < AT_UDP_END
        || udp_size > ip_size - header_size) {
        return NULL;
    }
    *sizep = udp_size - AT_UDP_END;
    return &udp[AT_UDP_END];
}

/* Returns false if an option runs past the 'size' bytes at 'p'. */
static bool
decode_options(const uint8_t *p, size_t size, struct dhcp_request *request)
{
    for (size_t at = 0; at < size && p[at] != OPTION_END;) {
        uint8_t code = p[at++];

        if (code == OPTION_PAD) {
            continue;
        }
        if (at == size || p[at] >= size - at) {
            return false;
        }

        size_t length = p[at++];
        if (code == OPTION_TYPE && length == 1) {
            request->type = p[at];
        } else if (code == OPTION_WANTED && length == 4) {
            request->wanted = get(&p[at], 4);
        }
        at += length;
    }
    return true;
}

/* Returns true, and fills '*request', if the 'size' bytes at 'frame' are a
 * message that a client has sent without a relay and that needs an answer. */
bool
dhcp_decode(const uint8_t *frame, size_t size, struct dhcp_request *request)
{
    const uint8_t *msg = find_message(frame, size, &size);

    if (!msg || size < AT_OPTIONS || msg[AT_OP] != BOOT_REQUEST
        || msg[AT_HTYPE] != HARDWARE_ETHERNET || msg[AT_HLEN] != ETH_ALEN
        || get(&msg[AT_GIADDR], 4) || get(&msg[AT_COOKIE], 4) != COOKIE) {
        return false;
    }
    *request = (struct dhcp_request) {
        .xid = get(&msg[AT_XID], 4),
        .broadcast = get(&msg[AT_FLAGS], 2) & FLAG_BROADCAST,
        .current = get(&msg[AT_CIADDR], 4),
    };
    memcpy(request->mac, &msg[AT_CHADDR], ETH_ALEN);
    return decode_options(&msg[AT_OPTIONS], size - AT_OPTIONS, request)
           && (request->type == DHCP_DISCOVER || request->type == DHCP_REQUEST
               || request->type == DHCP_INFORM);
}

static uint32_t
get_mask(const struct dhcp_lease *lease)
{
    return UINT32_MAX << (32 - lease->prefix);
}

/* Returns the server identifier.  A client sends its renewals there, so the
 * address must be on the link, and the subnet's own address is no peer's.  A
 * prefix of 31 bits has only the peer's address to spare (RFC 3021). */
static uint32_t
get_server(const struct dhcp_lease *lease)
{
    return lease->prefix == 31 ? lease->address ^ 1
                               : lease->address & get_mask(lease);
}

/* Makes up a locally administered MAC. */
static void
get_server_mac(const struct dhcp_lease *lease, uint8_t mac[ETH_ALEN])
{
    put(mac, 2, 0x0200);
    put(&mac[2], 4, get_server(lease));
}

static uint8_t *
put_option(uint8_t *p, enum dhcp_option code, size_t size, uint32_t value)
{
    p[0] = code;
    p[1] = (uint8_t) size;
    put(&p[2], size, value);
    return &p[2 + size];
}

/* The zeroed bytes at 'p' give each route the router 0, which is the link. */
static uint8_t *
put_routes(uint8_t *p, const struct dhcp_lease *lease)
{
    size_t size = 0;

    for (size_t i = 0; i < DHCP_MAX_ROUTES; i++) {
        if (lease->routes[i]
            && (lease->routes[i] ^ lease->address) & get_mask(lease)) {
            p[2 + size] = 32;
            put(&p[3 + size], 4, lease->routes[i]);
            size += ROUTE_SIZE;
        }
    }
    if (!size) {
        return p;
    }
    p[0] = OPTION_ROUTES;
    p[1] = (uint8_t) size;
    return &p[2 + size];
}

/* Writes the headers of an answer of 'size' bytes for 'mac' and 'dst' to the
 * zeroed 'frame'.  UDP over IPv4 may go without a checksum. */
static void
put_headers(uint8_t *frame, size_t size, const struct dhcp_lease *lease,
            const uint8_t mac[ETH_ALEN], uint32_t dst)
{
    uint8_t *ip = &frame[ETH_HLEN];
    uint8_t *udp = &ip[AT_IP_END];

    if (dst == INADDR_BROADCAST) {
        memset(frame, 0xff, ETH_ALEN);
    } else {
        memcpy(frame, mac, ETH_ALEN);
    }
    get_server_mac(lease, &frame[offsetof(struct ethhdr, h_source)]);
    put(&frame[offsetof(struct ethhdr, h_proto)], 2, ETH_P_IP);

    ip[0] = 4 << 4 | AT_IP_END / 4;
    put(&ip[AT_IP_LENGTH], 2, size - ETH_HLEN);
    ip[AT_IP_TTL] = 64;
    ip[AT_IP_PROTOCOL] = IPPROTO_UDP;
    put(&ip[AT_IP_SRC], 4, get_server(lease));
    put(&ip[AT_IP_DST], 4, dst);
    put(&ip[AT_IP_CHECKSUM], 2, checksum_of(ip, AT_IP_END));

    put(&udp[AT_UDP_SRC], 2, SERVER_PORT);
    put(&udp[AT_UDP_DST], 2, CLIENT_PORT);
    put(&udp[AT_UDP_LENGTH], 2, size - ETH_HLEN - AT_IP_END);
}

/* The link has no other server, so a request for another address is refused
 * whichever server it names. */
enum dhcp_type
dhcp_choose_answer(const struct dhcp_request *request,
                   const struct dhcp_lease *lease)
{
    uint32_t address = request->wanted ? request->wanted : request->current;

    return request->type == DHCP_DISCOVER ? DHCP_OFFER
           : request->type == DHCP_INFORM || address == lease->address
           ? DHCP_ACK : DHCP_NAK;
}

/* Writes the answer to 'request' to 'frame', and returns its size.
 *
 * RFC 2131 has each NAK broadcast.  A renewing client gets it by unicast here,
 * because a socket that is bound to the old address receives no broadcast. */
size_t
dhcp_encode_answer(const struct dhcp_request *request,
                   const struct dhcp_lease *lease,
                   uint8_t frame[DHCP_MAX_ANSWER])
{
    enum dhcp_type type = dhcp_choose_answer(request, lease);
    bool grants = type != DHCP_NAK && request->type != DHCP_INFORM;
    uint8_t *msg = &frame[ETH_HLEN + AT_IP_END + AT_UDP_END];
    uint8_t *p = &msg[AT_OPTIONS];

    memset(frame, 0, DHCP_MAX_ANSWER);
    msg[AT_OP] = BOOT_REPLY;
    msg[AT_HTYPE] = HARDWARE_ETHERNET;
    msg[AT_HLEN] = ETH_ALEN;
    put(&msg[AT_XID], 4, request->xid);
    put(&msg[AT_FLAGS], 2, request->broadcast ? FLAG_BROADCAST : 0);
    put(&msg[AT_CIADDR], 4, type == DHCP_ACK ? request->current : 0);
    memcpy(&msg[AT_CHADDR], request->mac, ETH_ALEN);
    put(&msg[AT_COOKIE], 4, COOKIE);

    p = put_option(p, OPTION_TYPE, 1, type);
    p = put_option(p, OPTION_SERVER, 4, get_server(lease));
    if (grants) {
        put(&msg[AT_YIADDR], 4, lease->address);
        p = put_option(p, OPTION_LEASE, 4, LEASE_S);
        p = put_option(p, OPTION_RENEW, 4, RENEW_S);
        p = put_option(p, OPTION_REBIND, 4, REBIND_S);
    }
    if (type != DHCP_NAK) {
        p = put_option(p, OPTION_MASK, 4, get_mask(lease));
        p = lease->mtu ? put_option(p, OPTION_MTU, 2, lease->mtu) : p;
        p = put_routes(p, lease);
    }
    *p++ = OPTION_END;

    size_t size = p - frame > MIN_ANSWER ? (size_t) (p - frame) : MIN_ANSWER;
    put_headers(frame, size, lease, request->mac,
                request->current ? request->current
                : grants && !request->broadcast ? lease->address
                : INADDR_BROADCAST);
    return size;
}

/* If the 'size' bytes at 'frame' ask for the server's MAC, writes the reply to
 * 'answer' and returns its size.  Otherwise returns 0, and also if the
 * server's address is the peer's, whose true MAC the client needs. */
size_t
dhcp_answer_arp(const uint8_t *frame, size_t size,
                const struct dhcp_lease *lease,
                uint8_t answer[DHCP_MAX_ANSWER])
{
    uint8_t server[16] = { [10] = 0xff, [11] = 0xff };
    uint8_t mac[ETH_ALEN];
    struct solicit solicit;

    put(&server[12], 4, get_server(lease));
    if (lease->prefix == 31 || !solicit_decode(frame, size, &solicit)
        || memcmp(solicit.target, server, sizeof server) != 0) {
        return 0;
    }
    get_server_mac(lease, mac);
    return solicit_encode_answer(&solicit, mac, answer);
}
