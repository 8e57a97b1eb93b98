/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "endpoint/cm.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base/clock.h"
#include "endpoint/endpoint.h"
#include "verbs/answer.h"
#include "verbs/refusal.h"

/* How long after a message the front end is asked whether it has to be said
 * again. */
#define AGAIN_NS (2000 * CLOCK_NS_PER_MS)

/* What is to be had at this endpoint. */
struct cm_service {
    struct list node;           /* In cm_relay's 'services'. */
    uint32_t number;
    enum port_cm_use use;
};

static struct cm_relay *
cm(const struct device *device)
{
    return &endpoint_of(device)->cm;
}

/* Tells the agent, if it is there, and waits for its answer.  The mutex is
 * held, and released meanwhile.  Returns that; 0 if the agent is away: then it
 * will be told; EAGAIN. */
static int
tell(struct device *device, uint32_t service, enum port_cm_use use)
{
    struct answer answer;

    if (device->attach.state != ATTACH_UP) {
        return 0;
    }
    answer_expect(device, &answer);
    attach_listen(&device->attach, cm(device)->id, service, use,
                  answer.cookie);
    session_sent(device);
    return answer_wait(device, &answer);
}

/* Lets 'device' take part: others can reach it from now on.  Returns 0, or a
 * positive errno. */
int
cm_open(struct device *device)
{
    if (!device_usable(device)) {
        return EIO;
    }
    pthread_mutex_lock(&device->mutex);
    int error = 0;
    if (!cm(device)->has_id) {
        ssize_t n = getrandom(cm(device)->id, sizeof cm(device)->id, 0);
        cm(device)->has_id = n == sizeof cm(device)->id;
        error = cm(device)->has_id ? tell(device, 0, PORT_CM_LISTENING) : EIO;
        cm(device)->has_id = !error;     /* The caller may try again. */
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* Stores the name under which peers know 'device' in 'id'. */
void
cm_get_name(struct device *device, uint8_t id[PORT_CM_ID_SIZE])
{
    pthread_mutex_lock(&device->mutex);
    memcpy(id, cm(device)->id, PORT_CM_ID_SIZE);
    pthread_mutex_unlock(&device->mutex);
}

/* Gives 'device', before cm_open(), the name of its predecessor.  The agent
 * learns it with the first cm_listen(). */
void
cm_set_name(struct device *device, const uint8_t id[PORT_CM_ID_SIZE])
{
    pthread_mutex_lock(&device->mutex);
    memcpy(cm(device)->id, id, PORT_CM_ID_SIZE);
    cm(device)->has_id = true;
    pthread_mutex_unlock(&device->mutex);
}

static struct cm_service *
find(const struct device *device, uint32_t number)
{
    LIST_FOR_EACH (struct cm_service, service, node, &cm(device)->services) {
        if (service->number == number) {
            return service;
        }
    }
    return NULL;
}

static void
remove_service(struct cm_service *service)
{
    if (service) {
        list_remove(&service->node);
        free(service);
    }
}

/* Takes the service 'number', which is new to 'device'.  The mutex is held,
 * and released meanwhile. */
static int
add_service(struct device *device, uint32_t number, enum port_cm_use use)
{
    struct cm_service *service = malloc(sizeof *service);

    if (!service) {
        return ENOMEM;
    }
    service->number = number;
    service->use = use;
    list_push_back(&cm(device)->services, &service->node);

    int error = tell(device, number, use);
    if (error) {
        remove_service(find(device, number));
    }
    return error;
}

/* Makes the service 'number' (not 0) that of 'device', for 'use'.  Listening
 * may follow binding.  Returns 0; EADDRINUSE if the service is another
 * session's, or is bound twice; ENOSPC at the agent's limit; ENOMEM; EAGAIN if
 * the agent does not answer; EIO. */
int
cm_listen(struct device *device, uint32_t number, enum port_cm_use use)
{
    int error = 0;

    if (!device_usable(device)) {
        return EIO;
    }
    pthread_mutex_lock(&device->mutex);
    struct cm_service *service = find(device, number);
    if (!service) {
        error = add_service(device, number, use);
    } else if (use == PORT_CM_BOUND) {
        error = EADDRINUSE;
    } else if (service->use == PORT_CM_BOUND) {
        service->use = use;
        error = tell(device, number, use);
    }
    if (error == ENOSPC) {
        refusal_report(device, REFUSAL_LISTENERS,
                       "a process can hold %d rdma_cm port numbers; destroy "
                       "ids that are bound or listen", PORT_CM_MAX_SERVICES);
    } else if (error == EAGAIN) {
        refusal_report(device, REFUSAL_LISTENERS,
                       "cannot take an rdma_cm port number: the agent does "
                       "not answer; check that ovs-pvrdmad runs");
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* No longer. */
void
cm_unlisten(struct device *device, uint32_t number)
{
    if (!device_usable(device)) {
        return;
    }
    pthread_mutex_lock(&device->mutex);
    remove_service(find(device, number));
    if (device->attach.state == ATTACH_UP) {
        attach_listen(&device->attach, cm(device)->id, number, PORT_CM_UNUSED,
                      0);
        session_sent(device);
    }
    pthread_mutex_unlock(&device->mutex);
}

/* Returns the agent's answer to a CM_LOOKUP of 'gid', or any other value if
 * there is none. */
int
cm_look_up(struct device *device, const uint8_t gid[16])
{
    struct answer answer;
    int error = EAGAIN;

    if (!device_usable(device)) {
        return EIO;
    }
    pthread_mutex_lock(&device->mutex);
    if (device->attach.state == ATTACH_UP) {
        answer_expect(device, &answer);
        attach_look_up(&device->attach, gid, answer.cookie);
        session_sent(device);
        error = answer_wait(device, &answer);
    }
    pthread_mutex_unlock(&device->mutex);
    return error;
}

/* Sends '*msg', of which only the header and 'own' are filled here.  Lost if
 * the agent is away: see above. */
void
cm_send_within(struct device *device, struct port_msg_cm *msg)
{
    memcpy(msg->own, cm(device)->id, sizeof msg->own);
    attach_notify(&device->attach, &msg->hdr, PORT_MSG_CM, sizeof *msg);
    session_sent(device);
    if (!cm(device)->again_ns) {
        cm(device)->again_ns = clock_now_ns() + AGAIN_NS;
        device_kick(device);            /* It sleeps for longer. */
    }
}

/* As device_get_attr(). */
void
cm_get_attr_within(const struct device *device, struct device_attr *attr)
{
    *attr = device->attr;
}

/* The same, from anywhere else. */
void
cm_send(struct device *device, struct port_msg_cm *msg)
{
    if (device_usable(device)) {
        pthread_mutex_lock(&device->mutex);
        cm_send_within(device, msg);
        pthread_mutex_unlock(&device->mutex);
    }
}

/* A message came.  The mutex is held. */
void
cm_handle(void *device_, const struct port_msg_cm *msg)
{
    struct device *device = device_;

    if (device->ops->cm && msg->size <= sizeof msg->data) {
        device->ops->cm(device->aux, msg);
    }
}

/* The port was taken off the switch.  The mutex is held. */
void
cm_handle_removed(struct device *device)
{
    if (device->ops->cm_removed) {
        device->ops->cm_removed(device->aux);
    }
}

/* Has the front end say again what was not answered. */
static void
ask_front_end(struct device *device, uint64_t now_ns, bool new_agent)
{
    cm(device)->again_ns = now_ns + AGAIN_NS;
    if (!device->ops->cm_again
        || !device->ops->cm_again(device->aux, new_agent)) {
        cm(device)->again_ns = 0;
    }
}

/* Tells a new agent who we are and what is to be had here.  The mutex is
 * held. */
void
cm_tell_again(struct device *device)
{
    if (!cm(device)->has_id) {
        return;
    }
    attach_listen(&device->attach, cm(device)->id, 0, PORT_CM_LISTENING, 0);
    LIST_FOR_EACH (const struct cm_service, service, node,
                   &cm(device)->services) {
        attach_listen(&device->attach, cm(device)->id, service->number,
                      service->use, 0);
    }
    session_sent(device);
    ask_front_end(device, clock_now_ns(), true);
}

/* Asks the front end if it is time.  Returns in how many milliseconds it will
 * be, INT_MAX: never.  The mutex is held. */
int
cm_timeout_ms(struct device *device, uint64_t now_ns)
{
    if (cm(device)->again_ns && now_ns >= cm(device)->again_ns) {
        ask_front_end(device, now_ns, false);
    }
    return cm(device)->again_ns
           ? (cm(device)->again_ns - now_ns) / CLOCK_NS_PER_MS + 1 : INT_MAX;
}

void
cm_uninit(struct device *device)
{
    while (!list_is_empty(&cm(device)->services)) {
        remove_service(LIST_ELEMENT(cm(device)->services.next,
                                    struct cm_service, node));
    }
}
