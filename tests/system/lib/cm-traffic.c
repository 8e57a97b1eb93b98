/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What rdma_cm does beyond RC, with the distribution's librdmacm.
 *
 *     cm-traffic OWN_IP */

#include <arpa/inet.h>
#include <errno.h>
#include <linux/capability.h>
#include <pthread.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <rdma/rdma_verbs.h>

#include "cm-echo.h"

#define GROUP "239.1.1.1"

static struct sockaddr_in
address(const char *ip, uint16_t port)
{
    struct sockaddr_in in = { .sin_family = AF_INET, .sin_port = htons(port) };

    CHECK(inet_pton(AF_INET, ip, &in.sin_addr) == 1);
    return in;
}

static void
check_uc(const char *ip)
{
    pthread_t thread;

    CHECK(!pthread_create(&thread, NULL, echo_serve,
                          echo_listen(ip, "7471", IBV_QPT_UC)));
    echo_close(echo_connect(ip, "7471", IBV_QPT_UC));
}

/* Returns a UD endpoint at 'ip' that has joined the group with 'flags'. */
static struct rdma_cm_id *
join_group(const char *ip, enum rdma_cm_mc_join_flags flags)
{
    struct sockaddr_in own = address(ip, 0), group = address(GROUP, 0);
    struct ibv_qp_init_attr attr = {
        .qp_type = IBV_QPT_UD,
        .cap = { .max_send_wr = 4, .max_recv_wr = 4, .max_send_sge = 1,
                 .max_recv_sge = 1, .max_inline_data = 8 },
    };
    struct rdma_cm_join_mc_attr_ex join = {
        .comp_mask = RDMA_CM_JOIN_MC_ATTR_ADDRESS
                     | RDMA_CM_JOIN_MC_ATTR_JOIN_FLAGS,
        .join_flags = flags,
        .addr = (struct sockaddr *) &group,
    };
    struct rdma_cm_id *id;

    CHECK(!rdma_create_id(NULL, &id, NULL, RDMA_PS_UDP));
    CHECK(!rdma_bind_addr(id, (struct sockaddr *) &own));
    CHECK(!rdma_create_qp(id, NULL, &attr));
    CHECK(!rdma_join_multicast_ex(id, &join, NULL));
    return id;
}

/* Sends a datagram from 'sender' to the group at 'to', and checks that the
 * member 'id' receives it and can answer it. */
static void
send_to_group(struct rdma_cm_id *sender, struct rdma_ud_param *to,
              struct rdma_cm_id *id)
{
    struct {
        struct ibv_grh grh;
        char data[8];
    } in = { .data = "" };
    struct ibv_mr *mr = rdma_reg_msgs(id, &in, sizeof in);
    struct ibv_ah *ah = ibv_create_ah(id->pd, &to->ah_attr);
    struct ibv_ah_attr back;
    char data[8] = "group";
    struct ibv_wc wc;

    CHECK(mr && ah);
    CHECK(!rdma_post_recv(id, NULL, &in, sizeof in, mr));
    CHECK(!rdma_post_ud_send(sender, NULL, data, sizeof data, NULL,
                             IBV_SEND_INLINE, ah, to->qp_num));
    CHECK(rdma_get_recv_comp(id, &wc) == 1 && !wc.status);
    CHECK(!memcmp(in.data, data, sizeof data));
    CHECK(!ibv_init_ah_from_wc(id->verbs, 1, &wc, &in.grh, &back));
    CHECK(!ibv_destroy_ah(ah) && !ibv_dereg_mr(mr));
}

/* The RoCEv2 GID of an IPv4 group and its RoCEv1 GID, which the released
 * library uses, name one group. */
static void
check_multicast(const char *ip)
{
    struct rdma_cm_id *id = join_group(ip, RDMA_MC_JOIN_FLAG_FULLMEMBER);
    struct rdma_cm_id *sender
        = join_group(ip, RDMA_MC_JOIN_FLAG_SENDONLY_FULLMEMBER);
    struct rdma_ud_param to = sender->event->param.ud;
    union ibv_gid mapped;

    CHECK(inet_pton(AF_INET6, "::ffff:" GROUP, mapped.raw) == 1);
    CHECK(!memcmp(to.ah_attr.grh.dgid.raw, mapped.raw, sizeof mapped.raw));
    send_to_group(sender, &to, id);
    to.ah_attr.grh.dgid.raw[0] = 0xff;
    to.ah_attr.grh.dgid.raw[1] = 0x0e;
    send_to_group(sender, &to, id);
    CHECK(!ibv_detach_mcast(id->qp, &mapped, 0));
    CHECK(ibv_detach_mcast(sender->qp, &mapped, 0) == EINVAL);
    mapped.raw[12] = 10;
    CHECK(ibv_attach_mcast(id->qp, &mapped, 0) == EINVAL);
    rdma_destroy_ep(sender);
    rdma_destroy_ep(id);
}

static void
check_privileged_port(const char *ip)
{
    struct __user_cap_header_struct header = {
        .version = _LINUX_CAPABILITY_VERSION_3,
    };
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { { 0 } };
    struct sockaddr_in low = address(ip, 1023), high = address(ip, 1024);
    struct rdma_cm_id *id;

    CHECK(!syscall(SYS_capset, &header, none));
    CHECK(!rdma_create_id(NULL, &id, NULL, RDMA_PS_TCP));
    CHECK(rdma_bind_addr(id, (struct sockaddr *) &low) && errno == EACCES);
    CHECK(!rdma_bind_addr(id, (struct sockaddr *) &high));
    CHECK(!rdma_destroy_id(id));
}

int
main(int argc, char *argv[])
{
    CHECK(argc == 2);
    check_multicast(argv[1]);
    check_uc(argv[1]);
    check_privileged_port(argv[1]);
    return 0;
}
