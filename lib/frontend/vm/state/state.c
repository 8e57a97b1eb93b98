/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "frontend/vm/state/state.h"

#include <errno.h>
#include <stdlib.h>

#include "base/clock.h"
#include "endpoint/handover.h"
#include "frontend/vm/net/cm-proxy.h"

/* Stops all activity of 'dev', which the agent has let leave. */
void
state_freeze(struct vm_device *dev)
{
    dev->journal.head->frozen_ns = clock_now_ns();
    poller_stop(&dev->poller);
    poller_hear(&dev->poller);
    poller_run_round(&dev->poller, false);      /* The pages stay behind. */
    command_postpone(dev);
    gsi_run(dev);               /* The agent sends QP 1 no more. */
    handover_freeze(dev->core);
}

/* Writes all of 'dev', which is frozen, to 'saved', which is empty. */
void
state_save(struct record_writer *saved, struct vm_device *dev)
{
    enum state_version version = state_version_of(dev);

    records_begin_saved(saved);
    state_put_objects(saved, dev, version >= STATE_VERSION_RUNS);
    state_put_live(saved, dev);
    records_end_saved(saved, version);
}

/* Makes 'dev', which has only its session and its doorbell pages, the device
 * that was saved to the 'size' bytes at 'bytes'.  It is frozen then, and has
 * neither touched the guest's memory nor told any peer. */
int
state_load(struct vm_device *dev, const void *bytes, size_t size)
{
    struct records records;
    int error = records_index_saved(&records, bytes, size);

    error = error ? error : state_load_device(dev, &records);
    error = error ? error : state_load_objects(dev, &records);
    if (!error) {
        handover_freeze(dev->core);
        error = state_load_live(dev, &records);
    }
    free(records.all);
    return error;
}

/* Lets 'dev', which was loaded and has its bus, go on.  Returns 0 or a
 * positive errno. */
int
state_thaw(struct vm_device *dev)
{
    int error = handover_thaw(dev->core);

    error = error ? error : gsi_listen(dev);
    if (error) {
        return error;
    }
    cm_proxy_again(dev->gsi.proxy, true);

    /* Doorbells and work for the main loop may have been under way. */
    atomic_store(&dev->rings_absent, true);
    vm_qp_resume_absent(dev);
    vm_qp_fail_broken(dev);
    command_resume(dev);
    vm_device_wake(dev);
    return 0;
}

/* Returns the cause of an 'error' of a loader that will not pass, or NULL for
 * one that may. */
const char *
state_explain(int error)
{
    switch (error) {
    case EBADMSG:
    case EINVAL:
        return "its state is damaged; report this as a bug";
    case EPROTONOSUPPORT:
        return "its state has another version; install a newer pvrdma-vm";
    case ENOMEM:
        return "there is no room for its objects; see the port's options "
               "max-qp, max-cq and max-mr";
    case EEXIST:
        return "another session has its QP numbers; give the VM a port of "
               "its own";
    default:
        return NULL;
    }
}
