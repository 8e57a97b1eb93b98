/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/value.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <limits.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "openvswitch/dynamic-string.h"
#include "packets.h"
#include "util.h"

#define MAX_KEY_SIZE 64         /* Longer strings are near nothing. */

#define MIN_RATE UINT64_C(100000)
#define MAX_RATE UINT64_C(10000000000000)

static const char *
skip_blanks(const char *s)
{
    return s + strspn(s, VALUE_BLANKS);
}

static bool
at_end(const char *s)
{
    return !*skip_blanks(s);
}

/* Advances '*sp' past 'prefix', in any letter case, if it begins so. */
static bool
skip_prefix(const char **sp, const char *prefix)
{
    bool found = !strncasecmp(*sp, prefix, strlen(prefix));

    *sp += found ? strlen(prefix) : 0;
    return found;
}

/* Reads decimal digits and advances '*sp'.  Returns false if there are none,
 * or on overflow. */
static bool
scan_decimal(const char **sp, uint64_t *np)
{
    const char *start = *sp;

    for (*np = 0; isdigit((unsigned char) **sp); ++*sp) {
        if (ckd_mul(np, *np, 10) || ckd_add(np, *np, **sp - '0')) {
            return false;
        }
    }
    return *sp != start;
}

/* Is 's' a decimal number from 'min' to 'max', and nothing else? */
static bool
is_number(const char *s, uint64_t min, uint64_t max, uint64_t *np)
{
    s = skip_blanks(s);
    return scan_decimal(&s, np) && at_end(s) && *np >= min && *np <= max;
}

/* Returns a malloc()ed copy of 's' without the blanks around it. */
char *
value_trim(const char *s)
{
    s = skip_blanks(s);

    size_t n = strlen(s);
    while (n && strchr(VALUE_BLANKS, s[n - 1])) {
        n--;
    }
    return xmemdup0(s, n);
}

/* Is 's' the word 'word', apart from letter case and blanks around it? */
bool
value_is_word(const char *s, const char *word)
{
    s = skip_blanks(s);
    return skip_prefix(&s, word) && at_end(s);
}

/* One of the null-terminated 'words'; stores its index. */
char *
value_parse_word(const char *s, const char *const words[], int *indexp)
{
    struct ds must = DS_EMPTY_INITIALIZER;

    for (int i = 0; words[i]; i++) {
        if (value_is_word(s, words[i])) {
            *indexp = i;
            return NULL;
        }
    }
    for (int i = 0; words[i]; i++) {
        const char *before = words[i + 1] ? ", " : " or ";

        ds_put_format(&must, "%s%s", i ? before : "must be ", words[i]);
    }
    return ds_steal_cstr(&must);
}

/* true, yes, on, 1; false, no, off, 0. */
char *
value_parse_bool(const char *s, bool *bp)
{
    static const char *const words[] = { "false", "true", "no", "yes",
                                         "off", "on", "0", "1" };

    for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
        if (value_is_word(s, words[i])) {
            *bp = i % 2;
            return NULL;
        }
    }
    return xstrdup("must be true or false");
}

/* A decimal number from 'min' to 'max'. */
char *
value_parse_number(const char *s, uint64_t min, uint64_t max, uint64_t *np)
{
    uint64_t n;

    if (!is_number(s, min, max, &n)) {
        return xasprintf("must be a number from %"PRIu64" to %"PRIu64, min,
                         max);
    }
    *np = n;
    return NULL;
}

/* A number with a decimal point, and a power of some base as its unit. */
struct amount {
    uint64_t whole;
    uint64_t fraction, scale;   /* 1.25 has 25 and 100. */
    unsigned int power;         /* 0, or 1 to 4 for K, M, G, T. */
};

/* Reads a number and any letter of a unit, and advances '*sp'. */
static bool
scan_amount(const char **sp, struct amount *a)
{
    static const char units[] = "kmgt";

    *a = (struct amount) { .scale = 1 };
    *sp = skip_blanks(*sp);
    if (!scan_decimal(sp, &a->whole)) {
        return false;
    }
    if (skip_prefix(sp, ".")) {
        const char *start = *sp;

        if (!scan_decimal(sp, &a->fraction) || *sp - start > 6) {
            return false;
        }
        for (; start < *sp; start++) {
            a->scale *= 10;
        }
    }

    *sp = skip_blanks(*sp);
    const char *letter = **sp ? strchr(units, tolower((unsigned char) **sp))
                              : NULL;
    if (letter) {
        a->power = letter - units + 1;
        ++*sp;
    }
    return letter || a->scale == 1;
}

/* Stores the value of 'a'.  Returns false on overflow. */
static bool
evaluate(const struct amount *a, uint64_t base, uint64_t *np)
{
    uint64_t unit = 1;

    for (unsigned int i = 0; i < a->power; i++) {
        unit *= base;
    }
    return (!ckd_mul(np, a->whole, unit)
            && !ckd_add(np, *np, a->fraction * unit / a->scale));
}

static bool
scan_size(const char *s, uint64_t *np)
{
    struct amount a;

    if (!scan_amount(&s, &a)) {
        return false;
    }
    if (a.power) {
        skip_prefix(&s, "i");
    }
    skip_prefix(&s, "b");
    return at_end(s) && evaluate(&a, 1024, np);
}

/* A number of bytes: 4096, 4G, 4GiB, 4GB, 4Gi, "4 G", 1.5G.  All units are
 * powers of 1024. */
char *
value_parse_size(const char *s, uint64_t min, uint64_t max, uint64_t *np)
{
    uint64_t n;

    if (!scan_size(s, &n) || n < min || n > max) {
        return xasprintf("must be a number from %"PRIu64" to %"PRIu64
                         " (bytes; K, M, G, T may follow)", min, max);
    }
    *np = n;
    return NULL;
}

/* Is 's' what people write behind the number of a bit rate?  A capital "B" by
 * itself or before "/s" stands for bytes, and so does "Bps" in "MBps". */
static bool
is_bit_unit(const char *s)
{
    if (skip_prefix(&s, "bit")) {
        skip_prefix(&s, "s");
    } else if (!strncmp(s, "BPS", 3) || *s == 'b') {
        s++;
    } else {
        return at_end(s);
    }
    return (at_end(s) || value_is_word(s, "ps") || value_is_word(s, "/s")
            || value_is_word(s, "/sec"));
}

/* Bits a second, or 0 for no limit: 10G, 10Gbit, "10 Gbit/s", 500Mbps,
 * 2.5Gb/s, 0, none.  Units are powers of 1000.  Bytes are refused, and so is a
 * small number without a unit, which is more likely meant as kbit/s or
 * Mbit/s. */
char *
value_parse_rate(const char *s, uint64_t *np)
{
    static const char *const none[] = { "none", "off", "unlimited" };
    struct amount a;
    uint64_t n;

    for (size_t i = 0; i < ARRAY_SIZE(none); i++) {
        if (value_is_word(s, none[i])) {
            *np = 0;
            return NULL;
        }
    }
    if (!scan_amount(&s, &a) || !is_bit_unit(s) || !evaluate(&a, 1000, &n)
        || n > MAX_RATE || (n < MIN_RATE && (a.whole || a.fraction))) {
        return xstrdup("must be a rate in bits a second from 100k to 10T, "
                       "such as 500M, 10Gbit or 2.5Gbps, or 0 for no limit");
    }
    *np = n;
    return NULL;
}

/* Writes 'rate' to 's' as value_parse_rate() takes it.  Returns 's'. */
const char *
value_format_rate(uint64_t rate, char s[VALUE_RATE_SIZE])
{
    static const char *const units[] = { "", "k", "M", "G", "T" };
    size_t i = 0;

    for (; i + 1 < ARRAY_SIZE(units) && rate && !(rate % 1000); i++) {
        rate /= 1000;
    }
    snprintf(s, VALUE_RATE_SIZE, "%"PRIu64"%sbit/s", rate, units[i]);
    return s;
}

/* A virtual hardware version: 18, vmx-18, vmx18. */
char *
value_parse_hw_version(const char *s, unsigned int *versionp)
{
    uint64_t n = 0;

    s = skip_blanks(s);
    if (skip_prefix(&s, "vmx")) {
        skip_prefix(&s, "-");
    }

    char *must = value_parse_number(s, 13, 99, &n);
    if (!must) {
        *versionp = n;
    }
    return must;
}

/* A VLAN, 0 for none: 20, vlan=20, tag=20, vlan20. */
char *
value_parse_vlan(const char *s, uint16_t *vlanp)
{
    uint64_t n;

    s = skip_blanks(s);
    if (skip_prefix(&s, "vlan") || skip_prefix(&s, "tag")) {
        s = skip_blanks(s);
        skip_prefix(&s, "=");
    }
    if (!is_number(s, 0, 4095, &n)) {
        return xstrdup("must be a VLAN from 0 to 4095");
    }
    *vlanp = n;
    return NULL;
}

/* A TCP port from 1 to 'max': 7471, 7471/tcp, tcp:7471. */
char *
value_parse_tcp_port(const char *s, uint16_t max, uint16_t *portp)
{
    uint64_t n;

    s = skip_blanks(s);
    skip_prefix(&s, "tcp:");
    if (!scan_decimal(&s, &n) || !(at_end(s) || value_is_word(s, "/tcp"))
        || n < 1 || n > max) {
        return xasprintf("must be a TCP port from 1 to %"PRIu16, max);
    }
    *portp = n;
    return NULL;
}

/* Reads 'n_groups' groups of hexadecimal digits with 'separator' between.
 * Only a group of one byte may lack its leading zero. */
static bool
scan_mac(const char *s, size_t n_groups, char separator, uint64_t *macp)
{
    size_t width = 12 / n_groups;

    *macp = 0;
    for (size_t i = 0; i < n_groups; i++) {
        if (i && *s++ != separator) {
            return false;
        }

        size_t n = strspn(s, "0123456789abcdefABCDEF");
        if (n != width && !(width == 2 && n == 1)) {
            return false;
        }
        *macp = *macp << (4 * width) | hexits_value(s, n, &(bool) { true });
        s += n;
    }
    return at_end(s);
}

/* A unicast Ethernet address: 02:00:00:00:00:01, 02-00-00-00-00-01,
 * 0200.0000.0001, 020000000001. */
char *
value_parse_mac(const char *s, struct eth_addr *macp)
{
    struct eth_addr mac = eth_addr_zero;
    uint64_t n;

    s = skip_blanks(s);
    if (scan_mac(s, 6, ':', &n) || scan_mac(s, 6, '-', &n)
        || scan_mac(s, 3, '.', &n) || scan_mac(s, 1, '\0', &n)) {
        eth_addr_from_uint64(n, &mac);
    }
    if (eth_addr_is_multicast(mac) || eth_addr_is_zero(mac)) {
        return xstrdup("must be a unicast Ethernet address such as "
                       "02:00:00:00:00:01");
    }
    *macp = mac;
    return NULL;
}

static bool
is_unicast(const struct in6_addr *ip)
{
    if (IN6_IS_ADDR_V4MAPPED(ip)) {
        uint32_t ip4 = ntohl(in6_addr_get_mapped_ipv4(ip));

        return ip4 && ip4 != UINT32_MAX && !IN_MULTICAST(ip4);
    }
    return !IN6_IS_ADDR_UNSPECIFIED(ip) && !IN6_IS_ADDR_MULTICAST(ip);
}

/* Checks the prefix length 's' of 'ip', an address of 'n_bits' bits.  Both
 * addresses of a point-to-point prefix are those of hosts (RFC 3021). */
static char *
check_prefix(const char *s, const struct in6_addr *ip, unsigned int n_bits)
{
    uint64_t length;

    if (!is_number(s, 0, n_bits, &length)) {
        return xasprintf("must have a prefix length from 0 to %u, or none",
                         n_bits);
    }

    struct in6_addr mask = ipv6_create_mask((int) (128 - n_bits + length));
    struct in6_addr network = ipv6_addr_bitand(ip, &mask);
    return (length + 1 < n_bits && ipv6_addr_equals(&network, ip)
            ? xstrdup("must be the address of one host, not of a network")
            : NULL);
}

/* A unicast address, with or without its prefix length, which is dropped:
 * 10.0.0.1, 10.0.0.1/24, fd00::1/64, [fd00::1].  Stores an IPv4 address as
 * ::ffff:a.b.c.d. */
char *
value_parse_ip(const char *s, struct in6_addr *ipp)
{
    char *copy = value_trim(s);
    char *prefix = copy;
    char *address = strsep(&prefix, "/");
    size_t n = strlen(address);
    struct in6_addr ip = in6addr_any;
    ovs_be32 ip4;
    char *must = NULL;

    if (n > 2 && address[0] == '[' && address[n - 1] == ']') {
        address[n - 1] = '\0';
        address++;
    }

    bool is_ip4 = inet_pton(AF_INET, address, &ip4) == 1;
    if (is_ip4) {
        ip = in6_addr_mapped_ipv4(ip4);
    }
    if (!is_ip4 && inet_pton(AF_INET6, address, &ip) != 1) {
        must = xstrdup("must be an IPv4 or IPv6 address");
    } else if (!is_unicast(&ip)) {
        must = xstrdup("must be a unicast IPv4 or IPv6 address");
    } else if (prefix) {
        must = check_prefix(prefix, &ip, is_ip4 ? 32 : 128);
    }
    if (!must) {
        *ipp = ip;
    }
    free(copy);
    return must;
}

/* Returns the prefix length in 's', which value_parse_ip() accepts, or -1 if
 * it has none.  The length of ::ffff:a.b.c.d/N is returned as that of IPv4. */
int
value_get_prefix(const char *s)
{
    const char *slash = strchr(s, '/');
    struct in6_addr ip = in6addr_any;
    uint64_t length = 0;

    if (!slash || !is_number(slash + 1, 0, 128, &length)) {
        return -1;
    }
    free(value_parse_ip(s, &ip));
    return (IN6_IS_ADDR_V4MAPPED(&ip) && strchr(s, ':')
            ? MAX((int) length - 96, -1) : (int) length);
}

/* Writes the clean form of 'ip' to 's': a.b.c.d for an IPv4 address. */
void
value_format_ip(const struct in6_addr *ip, char s[INET6_ADDRSTRLEN])
{
    if (IN6_IS_ADDR_V4MAPPED(ip)) {
        inet_ntop(AF_INET, &ip->s6_addr[12], s, INET6_ADDRSTRLEN);
    } else {
        inet_ntop(AF_INET6, ip, s, INET6_ADDRSTRLEN);
    }
}

static bool
same_letter(char a, char b)
{
    return (tolower((unsigned char) a) == tolower((unsigned char) b)
            || (strchr("-_.", a) && strchr("-_.", b)));
}

/* Returns how many letters must be inserted, deleted, replaced or swapped with
 * their neighbour to make 'b' of 'a'.  Letter case does not count, nor does
 * the difference between '-', '_' and '.'. */
unsigned int
value_distance(const char *a, const char *b)
{
    size_t n = strlen(a), m = strlen(b);
    uint8_t d[MAX_KEY_SIZE][MAX_KEY_SIZE];

    if (n >= MAX_KEY_SIZE || m >= MAX_KEY_SIZE) {
        return MAX_KEY_SIZE;
    }
    for (size_t i = 0; i <= n; i++) {
        for (size_t j = 0; j <= m; j++) {
            if (!i || !j) {
                d[i][j] = i + j;
                continue;
            }

            int best = MIN(d[i - 1][j], d[i][j - 1]) + 1;
            int replace = d[i - 1][j - 1] + !same_letter(a[i - 1], b[j - 1]);
            best = MIN(best, replace);
            if (i > 1 && j > 1 && same_letter(a[i - 1], b[j - 2])
                && same_letter(a[i - 2], b[j - 1])) {
                best = MIN(best, d[i - 2][j - 2] + 1);
            }
            d[i][j] = best;
        }
    }
    return d[n][m];
}

/* Is 'typed' likely to be 'right' with a typing mistake? */
bool
value_is_near(const char *typed, const char *right)
{
    return value_distance(typed, right) <= (strlen(right) + 2) / 4;
}

/* Returns the one of the null-terminated 'words' that is most like 'typed'.
 * A word that contains 'typed', or is contained in it, counts as very like. */
const char *
value_nearest(const char *typed, const char *const words[])
{
    unsigned int best_distance = UINT_MAX;
    const char *best = NULL;

    for (size_t i = 0; words[i]; i++) {
        unsigned int distance = 2 * value_distance(typed, words[i]);

        if (MIN(strlen(typed), strlen(words[i])) > 2
            && (strcasestr(typed, words[i]) || strcasestr(words[i], typed))) {
            distance = MIN(distance, 3);
        }
        if (distance < best_distance) {
            best_distance = distance;
            best = words[i];
        }
    }
    return best;
}
