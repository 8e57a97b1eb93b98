/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "common/value.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "test-agent.h"
#include "common/port-options.h"
#include "common/setting.h"
#include "packets.h"
#include "sset.h"
#include "util.h"

enum kind { BOOLEAN, SIZE, RATE, VMX, VLAN, TCP_PORT, MAC, IP, PEERS };

/* Returns the clean form of 's', or "refused". */
static char *
clean(enum kind kind, const char *s)
{
    struct sset peers = SSET_INITIALIZER(&peers);
    char text[INET6_ADDRSTRLEN];
    struct eth_addr mac = eth_addr_zero;
    struct in6_addr ip = in6addr_any;
    unsigned int version = 0;
    uint64_t size = 0;
    uint16_t number = 0;
    bool flag = false;
    char *must, *result;

    if (kind == MAC) {
        must = value_parse_mac(s, &mac);
        result = xasprintf(ETH_ADDR_FMT, ETH_ADDR_ARGS(mac));
    } else if (kind == IP) {
        must = value_parse_ip(s, &ip);
        value_format_ip(&ip, text);
        result = xstrdup(text);
    } else if (kind == PEERS) {
        must = setting_parse_peers(s, &peers, &flag);
        result = flag ? xstrdup("all") : sset_join(&peers, ",", "");
    } else {
        must = (kind == BOOLEAN ? value_parse_bool(s, &flag)
                : kind == SIZE ? value_parse_size(s, 0, INT64_MAX, &size)
                : kind == RATE ? value_parse_rate(s, &size)
                : kind == VMX ? value_parse_hw_version(s, &version)
                : kind == VLAN ? value_parse_vlan(s, &number)
                : value_parse_tcp_port(s, 65534, &number));
        result = xasprintf("%"PRIu64, size + version + number + flag);
    }
    if (must) {
        free(result);
        result = xstrdup("refused");
    }
    free(must);
    sset_destroy(&peers);
    return result;
}

static void
test_value_spellings(void)
{
    /* All of 'typed', which '|' separates, give 'clean'. */
    static const struct {
        enum kind kind;
        const char *clean, *typed;
    } cases[] = {
        { BOOLEAN, "1", "true|TRUE| Yes|on\r|1" },
        { BOOLEAN, "0", "false|No|OFF|0" },
        { BOOLEAN, "refused", "|2|truely|t" },
        { SIZE, "4294967296", "4G|4g|4GiB|4GB|4Gi| 4 G |4096M|4294967296B" },
        { SIZE, "1610612736", "1.5G" },
        { SIZE, "refused", "|G|-1|1.5|4GG|4iB|4,096|0x10|1e9|4.G|8388608T"
          "|18446744073709551617" },
        { RATE, "10000000000", "10G|10g|10Gbit|10 Gbit/s|10Gbps|10GBPS|10Gb"
          "|10gb/s|10 Gbits/sec|10GBit|10000M|0.01T|10000000000bps" },
        { RATE, "2500000", "2.5M|2500k|2500Kbps| 2500000 " },
        { RATE, "0", "0|0G|none|OFF|Unlimited" },
        { RATE, "refused", "|G|-1G|500|99k|11T|10GB|10GB/s|10MBps|10Gi|10Gibit"
          "|10Gbyte|1e9|1,5G|10G/h|0.0000001k|18446744073709551617" },
        { VMX, "18", "18|vmx-18|VMX-18|vmx18|018" },
        { VMX, "refused", "vmx|vmx-12|-18|18.0|vmx--18" },
        { VLAN, "20", "20|vlan=20|VLAN=20|tag=20|vlan20| 020" },
        { VLAN, "refused", "|vlan=|4096|20,30|20x|=20|-1|65556" },
        { TCP_PORT, "7500", "7500|7500/tcp|7500/TCP |tcp:7500" },
        { TCP_PORT, "refused", "|0|65535|73036|7500/udp|7500-7501" },
        { MAC, "02:aa:bb:cc:dd:0e", "02:AA:BB:CC:DD:0E|02-aa-bb-cc-dd-0e"
          "|2:aa:bb:cc:dd:e|02aa.bbcc.dd0e| 02aabbccdd0e " },
        { MAC, "refused", "|02:aa:bb:cc:dd:1ee|02:aa:bb:cc:dd|02:aa:bb:cc:dd:"
          "|02:aa:bb:cc:dd:ee:ff|02:aa:bb:cc:dd:eg|03:aa:bb:cc:dd:ee" },
        { IP, "10.0.0.1", "10.0.0.1|10.0.0.1/24| 10.0.0.1/32|::FFFF:a00:1" },
        { IP, "10.0.0.0", "10.0.0.0|10.0.0.0/31" },
        { IP, "fd00::1", "FD00:0::1|fd00::1/64|[fd00::1]" },
        { IP, "refused", "|0.0.0.0|::|::ffff:0.0.0.0|224.0.0.1|10.0.0.0/24"
          "|255.255.255.255|10.0.0.1/33|10.0.0.1/|10.1|10.0.0.1:80|fd00::/8" },
        { PEERS, "::ffff:10.0.0.1", "10.0.0.1|10.0.0.1/24, 10.0.0.1\r" },
        { PEERS, "all", "everybody| Everybody " },
        { PEERS, "nobody", "nobody|NOBODY" },
        { PEERS, "10.0.0.0/24", "10.0.0.0/24|::ffff:10.0.0.0/120" },
        { PEERS, "fd00::/64", "FD00:0::/64" },
        { PEERS, "group/Web", "Group/Web" },
        { PEERS, "Web", "port/Web|PORT/Web" },
        { PEERS, "refused", "port/|port/everybody|port/10.0.0.1|port/a/b" },
        { PEERS, "refused", "everybody,p2|10.0.0.0/33|group/|*|p2;p3|[p2]" },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        char *copy = xstrdup(cases[i].typed);

        for (char *rest = copy; rest;) {
            const char *typed = strsep(&rest, "|");
            char *result = clean(cases[i].kind, typed);

            if (strcmp(result, cases[i].clean) != 0) {
                printf("\"%s\" gives %s\n", typed, result);
                CU_FAIL("misread");
            }
            free(result);
        }
        free(copy);
    }
}

/* Checks that 'error', which it frees, contains 'says', or that both are
 * NULL. */
static void
check_says(char *error, const char *says)
{
    bool right = says ? error && strstr(error, says) : !error;

    if (!right) {
        printf("%s\n", error ? error : says);
    }
    CU_ASSERT(right);
    free(error);
}

static void
test_value_keys(void)
{
    static const char peers[] = "is other_config:pvrdma-allowed-peers of the";
    static const char *const cases[][5] = {
        { "Interface", "other_config", "pvrdma-path", " TCP", NULL },
        { "Interface", "other_config", "pvrdma-path", "udp", "hca or tcp" },
        { "Interface", "other_config", "pvrdma-allowed_peers", "", peers },
        { "Interface", "other_config", "PVRDMA-allowed-peers", "", peers },
        { "Interface", "other_config", "pvrmda-alowed-peer", "", peers },
        { "Interface", "other_config", "pvrdma-peers", "", peers },
        { "Interface", "other_config", "allowed_peers", "", peers },
        { "Interface", "external_ids", "pvrdma-allowed-peers", "", peers },
        { "Bridge", "other_config", "pvrdma-allowed-peers", "", peers },
        { "Port", "other_config", "pvrdma-max-qp", "", "is options:max-qp" },
        { "Interface", "other_config", "trust", "", "is options:trust" },
        { "Interface", "external_ids", "ip", "", NULL },
        { "Interface", "external_ids", "attached-mac", "", NULL },
        { "Open_vSwitch", "external_ids", "ovn-encap-ip", "", NULL },
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct setting_place place = { cases[i][0], "x", cases[i][1] };

        check_says(setting_check(&place, cases[i][2], cases[i][3]),
                   cases[i][4]);
    }
    check_says(port_option_check("p1", "trust", " Host"), NULL);
    check_says(port_option_check("p1", "max_qps", "1"), "is options:max-qp ");
    check_says(port_option_check("p1", "pvrdma-mac", ""), "is options:mac ");
    check_says(port_option_check("p1", "allowed-peers", "p2"), peers);
}

CU_TestInfo value_tests[] = {
    { "spellings", test_value_spellings },
    { "keys", test_value_keys },
    CU_TEST_INFO_NULL,
};
