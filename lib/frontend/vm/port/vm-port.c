/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* What the guest sees of its port: capabilities and attributes.  And what the
 * operator sees of the guest: the port's problems. */

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "endpoint/handover.h"
#include "frontend/vm/vm-private.h"
#include "rc/reply.h"

#define MAX_CQE (1U << 20)
#define MAX_MRS (1U << 20)
#define DEFAULT_PKEY 0xffff

/* Values of struct abi_port_attr (IBTA 14.2.5.6). */
#define PORT_DOWN 1
#define PORT_ACTIVE 4
#define PHYS_DISABLED 3
#define PHYS_LINK_UP 5
#define CAP_CM (1U << 16)
#define CAP_IP_BASED_GIDS (1U << 26)
#define WIDTH_4X 2
#define SPEED_EDR 32
#define MTU_4096 5

static uint32_t
min32(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

static uint32_t
version_of(uint32_t hw_version)
{
    return hw_version <= 13 ? ABI_VERSION_ROCE_V1
           : hw_version == 14 ? ABI_VERSION_ROCE_V2
           : hw_version <= 16 ? ABI_VERSION_PFN64 : ABI_VERSION_QP_HANDLE;
}

/* Stores what a device on a port with 'attr' offers.  Its 'hw_ver' is the
 * device's version. */
void
vm_port_describe(const struct device_attr *attr, struct abi_caps *caps)
{
    uint32_t version = version_of(attr->hw_version);

    /* The driver takes the counts as sizes of tables.  Handle 0 is not used,
     * and QP 1 takes no number of the port's. */
    uint32_t max_qp = min32(attr->max_qp, VM_MAX_QUEUES - 2) + 2;
    bool v2 = version > ABI_VERSION_ROCE_V1 && attr->gids[0].type;
    *caps = (struct abi_caps) {
        .fw_ver = UINT64_C(1) << 32,
        .max_mr_size = (uint64_t) ABI_MAX_PAGES * ABI_PAGE_SIZE,
        .page_size_cap = ABI_PAGE_SIZE,
        .vendor_id = ABI_VENDOR_ID,
        .vendor_part_id = ABI_DEVICE_ID,
        .hw_ver = version,
        .max_qp = max_qp,
        .max_qp_wr = attr->max_qp_wr,
        .max_sge = attr->max_sge,
        .max_sge_rd = attr->max_sge,
        .max_cq = min32(attr->max_cq, VM_MAX_QUEUES - 1) + 1,
        .max_cqe = min32(abi_pow2(attr->max_cqe + 1) / 2, MAX_CQE),
        .max_mr = min32(attr->max_mr, MAX_MRS - 1) + 1,
        .max_pd = max_qp,
        .max_qp_rd_atom = REPLY_MAX,
        .max_res_rd_atom = REPLY_MAX * max_qp,
        .max_qp_init_rd_atom = REPLY_MAX,
        .max_ah = INT32_MAX,    /* They live in the driver alone. */
        .max_srq = max_qp,
        .max_srq_wr = attr->max_qp_wr,
        .max_srq_sge = attr->max_sge,
        .max_uar = VM_N_UARS,
        .gid_tbl_len = VM_N_GIDS,
        .max_pkeys = 1,
        .local_ca_ack_delay = 15,
        .phys_port_cnt = 1,
        .atomic_ops = ABI_ATOMICS_BOTH,
        .bmme_flags = ABI_BMME_ALL,
        .gid_types = v2 ? ABI_GID_ROCE_V2 : ABI_GID_ROCE_V1,
        .max_fast_reg_pages = ABI_MAX_FAST_PAGES,
    };
    memcpy(caps->node_guid, attr->guid, sizeof attr->guid);
    memcpy(caps->sys_image_guid, attr->guid, sizeof attr->guid);
}

/* Derives the device's version and capabilities from the port. */
void
vm_port_init(struct vm_device *dev)
{
    struct device_attr attr;

    device_get_attr(dev->core, &attr);
    vm_port_describe(&attr, &dev->caps);
    dev->common_version = dev->version = dev->caps.hw_ver;
}

static enum doorbells
get_doorbells_setting(struct vm_device *dev)
{
    return dev->config.doorbells ? dev->config.doorbells
                                 : atomic_load(&dev->port_doorbells);
}

/* Returns the mode that a new client's doorbells get. */
enum doorbells
vm_port_get_doorbells(struct vm_device *dev)
{
    return doorbells_get_mode(get_doorbells_setting(dev));
}

/* May the doorbells of the present client signal? */
bool
vm_port_allows_signal(struct vm_device *dev)
{
    return dev->poller.mode == DOORBELLS_AUTO
           && get_doorbells_setting(dev) != DOORBELLS_MAPPED;
}

/* Can 'dev' keep the promises of 'caps', which a guest was told elsewhere?
 * Counts of objects may exceed the port's limits, which the agent enforces. */
bool
vm_port_can_offer(const struct vm_device *dev, const struct abi_caps *caps)
{
    const uint32_t counts[] = { caps->max_pd, caps->max_cq, caps->max_srq,
                                caps->max_qp };
    const struct abi_caps *own = &dev->caps;

    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++) {
        if (!counts[i] || counts[i] > VM_MAX_QUEUES) {
            return false;
        }
    }
    return caps->max_qp > VM_GSI && caps->max_mr && caps->max_mr <= MAX_MRS
           && caps->max_qp_wr <= own->max_qp_wr
           && caps->max_srq_wr <= own->max_srq_wr
           && caps->max_sge <= own->max_sge
           && caps->max_srq_sge <= own->max_srq_sge
           && caps->max_cqe <= own->max_cqe;
}

/* Tells the agent that the guest runs here, which brings the port. */
void
vm_port_claim(struct vm_device *dev)
{
    dev->journal.head->migration.has_run = true;
    handover_set_presence(dev->core, PORT_VM_RUNS);
    vm_port_report(dev);
}

/* Writes what the dead processes in 'lacks' mean to 'text', or "". */
static void
describe_deaths(uint8_t lacks, char text[VM_PROBLEM_SIZE])
{
    static const char *const effects[PORT_VM_N_PROCESSES] = {
        [PORT_VM_KEEPER] = "the device is not reloaded or replaced",
        [PORT_VM_WATCHDOG] = "pvrdma-wake is not replaced",
        [PORT_VM_INSPECTOR] = "new RAM is not checked",
    };
    int n = 0;

    for (int i = 0; i < PORT_VM_N_PROCESSES; i++) {
        if (lacks & PORT_VM_LACKS(i)) {
            n += snprintf(text + n, VM_PROBLEM_SIZE - n,
                          "%s has died, so %s; ", port_vm_process_name(i),
                          effects[i]);
        }
    }
    snprintf(text + n, VM_PROBLEM_SIZE - n, "%s",
             n ? "migrate the VM or shut it down, and restart pvrdma-vm" : "");
}

static void
report(struct vm_device *dev, uint8_t news)
{
    char hca[VM_PROBLEM_SIZE], roce[VM_PROBLEM_SIZE], deaths[VM_PROBLEM_SIZE];
    const char *const problems[] = { deaths, dev->ram_problem, hca, roce,
                                     dev->gid_problem };
    char all[5 * (VM_PROBLEM_SIZE + 2)] = "";
    uint8_t waking = !dev->poller.mode ? PORT_VM_WAKING_UNKNOWN
                     : dev->poller.is_signalled ? PORT_VM_BY_SIGNAL
                     : !dev->poller.uar ? PORT_VM_BY_TRAP
                     : dev->poller.may_sleep ? PORT_VM_BY_FAULT
                     : PORT_VM_BY_POLLING;

    describe_deaths(dev->lacks, deaths);
    pthread_mutex_lock(&dev->misc_lock);
    memcpy(hca, dev->hca_problem, sizeof hca);
    memcpy(roce, dev->roce_problem, sizeof roce);
    pthread_mutex_unlock(&dev->misc_lock);

    for (size_t i = 0; i < sizeof problems / sizeof problems[0]; i++) {
        size_t n = strlen(all);

        snprintf(all + n, sizeof all - n, "%s%s",
                 n && problems[i][0] ? ". " : "", problems[i]);
    }
    device_report_vm(dev->core, dev->common_version,
                     waking | dev->lacks | news
                     | (dev->active ? 0 : PORT_VM_NO_DRIVER), all);
}

/* Tells the agent the version in use and what the operator has to mend. */
void
vm_port_report(struct vm_device *dev)
{
    report(dev, 0);
}

/* The same, and that the device's last process has crashed. */
void
vm_port_report_crash(struct vm_device *dev)
{
    report(dev, PORT_VM_CRASHED);
}

/* An access to bus address 'addr' has failed.  If the guest has RAM there,
 * tells the operator why, once for as long as that RAM stays. */
void
vm_port_explain_miss(struct vm_device *dev, uint64_t addr)
{
    enum ram_sharing sharing = RAM_SHARED;

    if (dev->ram_problem[0]
        || !guest_memory_is_withheld(&dev->memory, addr, &sharing)) {
        return;
    }
    dev->withheld_addr = addr;
    snprintf(dev->ram_problem, sizeof dev->ram_problem,
             "RDMA to the guest's memory at %#"PRIx64" fails: %s", addr,
             sharing == RAM_PRIVATE
             ? "it is not shared; give QEMU all RAM, DIMMs too, as "
               "memory-backend-memfd or memory-backend-file with share=on"
             : "it needs share=on, and QEMU's mappings are out of sight; run "
               "pvrdma-vm in QEMU's PID namespace, as its user or with "
               "CAP_SYS_PTRACE");
    vm_device_log(dev, "%s", dev->ram_problem);
    vm_port_report(dev);
}

/* Withdraws that report if its RAM is gone. */
void
vm_port_review_ram(struct vm_device *dev)
{
    enum ram_sharing unused = RAM_SHARED;

    if (dev->ram_problem[0]
        && !guest_memory_is_withheld(&dev->memory, dev->withheld_addr,
                                     &unused)) {
        dev->ram_problem[0] = '\0';
        vm_port_report(dev);
    }
}

int
vm_port_query(struct vm_device *dev)
{
    struct device_attr attr;

    if (dev->request.command.query.port != 1) {
        return command_refuse(dev, EINVAL, "the device has only port 1");
    }
    device_get_attr(dev->core, &attr);
    attr.active_mtu = vm_roce_limit_mtu(&dev->roce, attr.active_mtu);
    dev->request.response.port = (struct abi_port_attr) {
        .state = attr.up ? PORT_ACTIVE : PORT_DOWN,
        .max_mtu = MTU_4096,
        .active_mtu = __builtin_ctz(abi_pow2(attr.active_mtu) | 8192) - 7,
        .gid_tbl_len = VM_N_GIDS,
        .cap_flags = CAP_CM | CAP_IP_BASED_GIDS,
        .max_msg_size = attr.max_msg_size,
        .pkey_tbl_len = 1,
        .max_vl_num = 1,
        .active_width = WIDTH_4X,
        .active_speed = SPEED_EDR,
        .phys_state = attr.up ? PHYS_LINK_UP : PHYS_DISABLED,
    };
    return 0;
}

int
vm_port_query_pkey(struct vm_device *dev)
{
    const struct abi_command *command = &dev->request.command;

    dev->request.response.pkey = DEFAULT_PKEY;
    return command->query.port == 1 && !command->query.index ? 0
           : command_refuse(dev, EINVAL, "the device has only port 1, with "
                            "one P_Key");
}
