/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The command slot.
 *
 * The driver writes REQUEST and reads ERR at once.  If that is 0 and the
 * command has a response, the driver then waits up to 10 s for the interrupt.
 * QEMU holds the whole machine while a register access lasts, so a command
 * that has to wait for the agent shows 0 in ERR and is answered later.
 *
 * A signal ends the driver's wait, and it then forgets the command.  Ids are
 * leased ahead to keep that wait short, and what was made in vain is
 * destroyed with the PD, CQ, SRQ or context that it uses. */

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>

#include "frontend/vm/vm-private.h"

#define TABLE(NAME) offsetof(struct vm_device, NAME)
#define COMMAND(NAME, ...) [ABI_##NAME] = { #NAME, __VA_ARGS__ }

static int
refuse_resize(struct vm_object *cq)
{
    return command_refuse(cq->dev, EOPNOTSUPP, "a CQ keeps its size");
}

static const struct command {
    const char *name;           /* For the log. */
    const char *subject;        /* The kind of its object, for the log. */

    /* One of these two: the second gets the object that the command names in
     * the table at offset 'table' of the device. */
    int (*run)(struct vm_device *);
    int (*run_on)(struct vm_object *);
    size_t table;

    bool responds;              /* The driver waits for a response. */

    /* For a command that may wait: takes the core's result, and frees the
     * object if it returns an error.  'undo' destroys what it has made. */
    int (*finish)(struct vm_object *, void *core, int error);
    int (*undo)(struct vm_object *);

    /* After the core's success: returns 0 if 'finish' may follow, or else the
     * milliseconds after which to ask again. */
    int (*hold)(struct vm_object *);
} commands[ABI_N_OPCODES] = {
    COMMAND(QUERY_PORT, "port", vm_port_query, .responds = true),
    COMMAND(QUERY_PKEY, "port", vm_port_query_pkey, .responds = true),
    COMMAND(CREATE_BIND, "GID table", vm_gid_bind),
    COMMAND(DESTROY_BIND, "GID table", vm_gid_unbind),
    COMMAND(CREATE_UC, "new context", vm_context_create, .responds = true),
    COMMAND(DESTROY_UC, "context", vm_context_destroy),
    COMMAND(CREATE_PD, "new PD", vm_pd_create, .responds = true),
    COMMAND(DESTROY_PD, "PD", NULL, vm_pd_destroy, TABLE(pds)),
    COMMAND(CREATE_MR, "new region", vm_mr_create, .responds = true,
            .finish = vm_mr_finish, .undo = vm_mr_destroy),
    COMMAND(DESTROY_MR, "region", NULL, vm_mr_destroy, TABLE(mrs)),
    COMMAND(CREATE_CQ, "new CQ", vm_cq_create, .responds = true,
            .finish = vm_cq_finish, .undo = vm_cq_destroy),
    COMMAND(RESIZE_CQ, "CQ", NULL, refuse_resize, TABLE(cqs)),
    COMMAND(DESTROY_CQ, "CQ", NULL, vm_cq_destroy, TABLE(cqs)),
    COMMAND(CREATE_QP, "new QP", vm_qp_create, .responds = true,
            .finish = vm_qp_finish, .undo = vm_qp_destroy),
    COMMAND(MODIFY_QP, "QP", NULL, vm_qp_modify, TABLE(qps), .responds = true,
            .finish = vm_qp_finish_modify, .hold = vm_qp_hold_modify),
    COMMAND(QUERY_QP, "QP", NULL, vm_qp_query, TABLE(qps), .responds = true),
    COMMAND(DESTROY_QP, "QP", NULL, vm_qp_destroy, TABLE(qps)),
    COMMAND(CREATE_SRQ, "new SRQ", vm_srq_create, .responds = true),
    COMMAND(MODIFY_SRQ, "SRQ", NULL, vm_srq_modify, TABLE(srqs)),
    COMMAND(QUERY_SRQ, "SRQ", NULL, vm_srq_query, TABLE(srqs),
            .responds = true),
    COMMAND(DESTROY_SRQ, "SRQ", NULL, vm_srq_destroy, TABLE(srqs)),
};

static const struct vm_table *
table_of(const struct vm_device *dev, const struct command *command)
{
    return (const void *) ((const char *) dev + command->table);
}

/* Refusals. */

/* Returns the cause of an 'error' of the core. */
static const char *
explain(int error)
{
    switch (error) {
    case EAGAIN:
        return "the agent does not answer; start ovs-pvrdmad";
    case ENOMEM:
        return "a limit is reached; see the port's options max-qp, max-cq, "
               "max-mr and max-pinned";
    case EEXIST:
        return "processes on the port have the QP numbers that were tried; "
               "give the VM a port of its own";
    default:
        return strerror(error);
    }
}

/* Logs the current command if it has ended with an 'error', or has one in its
 * response. */
static void
log_failure(struct vm_device *dev, int error)
{
    const struct vm_request *request = &dev->request;
    const struct command *command = &commands[request->command.opcode];
    char number[16] = "";

    if (!error && !request->response.error) {
        return;
    }
    const struct vm_object *object
        = command->run ? NULL : vm_table_get(table_of(dev, command),
                                             request->command.handle);
    if (object && command->table == TABLE(qps)) {
        snprintf(number, sizeof number, " %#"PRIx32,
                 vm_qp_number((const struct vm_qp *) object));
    } else if (object) {
        snprintf(number, sizeof number, " %"PRIu32, object->handle);
    }
    vm_log_guest_error(dev, "%s%s: refusing %s: %s", command->subject, number,
                       command->name,
                       request->cause[0] ? request->cause : explain(error));
}

/* Logs why no command can be taken from the slot.  Returns 'error'. */
static int
refuse_slot(struct vm_device *dev, int error, const char *cause)
{
    vm_log_guest_error(dev, "command slot: refusing a command: %s", cause);
    return error;
}

/* Execution. */

/* Writes the response, which tells of 'error' if that is not 0, and interrupts
 * the guest.  Returns 0, or EFAULT if the slot is not mapped. */
static int
respond(struct vm_device *dev, int error)
{
    struct vm_request *request = &dev->request;
    struct abi_response *response = &request->response;

    if (request->made) {
        journal_note_object(request->made, true);
        request->made = NULL;
    }
    journal_note_device(dev);
    response->cookie = request->command.cookie;
    response->ack = error ? 0 : ABI_ACK | request->command.opcode;
    if (error) {
        response->error = error;
    }
    if (!guest_memory_write(&dev->memory.bus, dev->shared.response_slot,
                            response, sizeof *response)) {
        vm_log_guest_error(dev, "response slot: it is outside the guest's "
                           "RAM, so the driver gets no response");
        return EFAULT;
    }
    interrupt_respond(&dev->interrupts);
    return 0;
}

static bool
is_done(const struct vm_request *request)
{
    return atomic_load_explicit(&request->done, memory_order_acquire);
}

/* Finishes the command that waits, if the core has ended its operation.
 * Returns the command's result, or EINPROGRESS. */
static int
try_finish(struct vm_request *request)
{
    const struct command *command = &commands[request->command.opcode];
    int error = EINPROGRESS;

    while (error == EINPROGRESS && is_done(request)) {
        struct vm_object *object = request->object;

        request->hold_ms = command->hold && !request->error
                           ? command->hold(object) : 0;
        if (request->hold_ms) {
            break;
        }
        request->object = NULL;
        error = command->finish(object, request->core, request->error);
    }
    return error;
}

/* Answers the command that waited, if its result has come. */
void
command_run(struct vm_device *dev)
{
    int error = dev->request.object ? try_finish(&dev->request) : EINPROGRESS;

    if (error != EINPROGRESS) {
        log_failure(dev, error);
        respond(dev, error);
    }
}

/* Answers a command that is held, if its time has come.  Returns the main
 * loop's 'timeout_ms', shortened for one that goes on waiting. */
int
command_run_held(struct vm_device *dev, int timeout_ms)
{
    const struct vm_request *request = &dev->request;

    if (request->hold_ms) {
        command_run(dev);
    }
    return request->hold_ms && (timeout_ms < 0
                                || request->hold_ms < timeout_ms)
           ? request->hold_ms : timeout_ms;
}

/* Abandons the command that waits, if there is one: the driver has given up on
 * it, or is gone. */
void
command_cancel(struct vm_device *dev)
{
    struct vm_request *request = &dev->request;
    struct vm_object *object = request->object;

    if (!object) {
        return;
    }
    control_cancel(dev->core, &request->op);
    while (!is_done(request)) {
        sched_yield();          /* The progress thread is about to end it. */
    }
    const struct command *command = &commands[request->command.opcode];
    request->object = NULL;
    request->hold_ms = 0;
    if (!command->finish(object, request->core,
                         request->error ? ECANCELED : 0) && command->undo) {
        command->undo(object);
    }
}

/* Executes the command in the slot.  Returns the value for ERR. */
int
command_execute(struct vm_device *dev)
{
    struct vm_request *request = &dev->request;

    command_cancel(dev);
    if (!dev->active) {
        return refuse_slot(dev, ENODEV, "the device is not activated");
    }
    if (!guest_memory_read(&dev->memory.bus, dev->shared.command_slot,
                           &request->command, sizeof request->command)) {
        return refuse_slot(dev, EFAULT, "the slot is outside the guest's RAM");
    }
    if (request->command.opcode >= ABI_N_OPCODES) {
        return refuse_slot(dev, EOPNOTSUPP, "its opcode is unknown");
    }
    memset(&request->response, 0, sizeof request->response);
    request->n_tries = 0;
    request->cause[0] = '\0';

    const struct command *command = &commands[request->command.opcode];
    int error = EINVAL;
    if (command->run) {
        error = command->run(dev);
    } else {
        struct vm_object *object = command_find(dev, table_of(dev, command),
                                                command->subject,
                                                request->command.handle);
        error = object ? command->run_on(object) : EINVAL;
    }
    if (error == EINPROGRESS) {
        error = try_finish(request);
    }
    if (command->responds) {
        /* Before version 20 the device chooses the QP numbers itself. */
        control_lease_ahead(dev->core,
                            dev->common_version >= ABI_VERSION_QP_HANDLE);
    }
    if (error == EINPROGRESS) {
        /* The late interrupt of a forgotten command may end the wait for this
         * one.  The driver must not take that command's response. */
        const struct abi_response none = { .ack = 0 };

        guest_memory_write(&dev->memory.bus, dev->shared.response_slot, &none,
                           sizeof none);
        return 0;
    }
    log_failure(dev, error);
    return error || !command->responds ? error : respond(dev, 0);
}

/* Leaves the command that waits, if there is one, to command_resume(). */
void
command_postpone(struct vm_device *dev)
{
    command_run(dev);
    dev->request.postponed = dev->request.object != NULL;
    command_cancel(dev);
}

/* Executes the command that a predecessor has left unanswered, if any. */
void
command_resume(struct vm_device *dev)
{
    if (dev->request.postponed) {
        dev->request.postponed = false;

        int error = command_execute(dev);
        if (error && dev->active) {
            respond(dev, error);
        }
    }
}

/* Makes 'original' again by 'create', and waits for the agent if need be.  The
 * guest is not told.  Returns 0 or a positive errno. */
int
command_replay(struct vm_device *dev, const struct abi_command *create,
               const struct vm_original *original)
{
    struct pollfd wake = { .fd = dev->wake_fd, .events = POLLIN };
    struct vm_request *request = &dev->request;
    eventfd_t unused = 0;

    request->command = *create;
    request->original = *original;

    /* The core ends each operation within the timeout of command_defer(). */
    int error = commands[create->opcode].run(dev);
    while (error == EINPROGRESS) {
        if (!is_done(request) && poll(&wake, 1, -1) > 0) {
            eventfd_read(wake.fd, &unused);
        }
        error = try_finish(request);
    }
    request->original = (struct vm_original) { .handle = 0 };
    request->made = NULL;
    return error;
}
