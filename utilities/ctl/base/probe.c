/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include <config.h>

#include "ctl/base/probe.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/ovs-compat.h"
#include "common/value.h"
#include "dirs.h"
#include "jsonrpc.h"
#include "openvswitch/poll-loop.h"
#include "openvswitch/shash.h"
#include "socket-util.h"
#include "stream-ssl.h"
#include "stream.h"
#include "timeval.h"

/* How long an agent may take to say hello.  One with keys says nothing to a
 * caller without. */
#define HELLO_MS 1000

/* Starts to connect to 'target'.  Unless 'method' is NULL, also calls it with
 * 'params', the text of a JSON array. */
void
probe_start(struct probe *probe, const char *target, const char *method,
            const char *params)
{
    struct stream *stream;

    *probe = (struct probe) {
        .error = jsonrpc_stream_open(target, &stream, DSCP_DEFAULT),
    };
    if (probe->error) {
        /* EAGAIN means that a Unix socket's backlog is full. */
        probe->error = probe->error == EAGAIN ? ETIMEDOUT : probe->error;
        return;
    }
    probe->error = EAGAIN;
    if (method) {
        probe->rpc = jsonrpc_open(stream);
        jsonrpc_send(probe->rpc, jsonrpc_create_request(
                         method, json_from_string(params), NULL));
    } else {
        probe->stream = stream;
    }
}

/* Starts 'command' on the control socket of this host's 'daemon'. */
void
probe_start_appctl(struct probe *probe, const char *daemon,
                   const char *command, const char *params)
{
    char *name = xasprintf("%s/%s.pid", ovs_rundir(), daemon);
    FILE *file = fopen(name, "re");
    char pid[16];

    /* read_pidfile() would need write access. */
    *probe = (struct probe) { .error = file ? ESRCH : errno };
    if (file && fgets(pid, sizeof pid, file)) {
        char *target = xasprintf("unix:%s/%s.%.*s.ctl", ovs_rundir(), daemon,
                                 (int) strspn(pid, "0123456789"), pid);

        probe_start(probe, target, command, params);
        free(target);
    }
    if (file) {
        fclose(file);
    }
    free(name);
}

/* Starts to connect to the control port of the agent with 'ip' and
 * 'data_port', which are as a host wrote them.  The error is EDESTADDRREQ if
 * they are no address.  A connection is a success, with or without the agent's
 * hello, unless the caller sets 'needs_hello'. */
void
probe_start_agent(struct probe *probe, const char *ip, long long int data_port)
{
    char clean[INET6_ADDRSTRLEN];
    struct in6_addr address;
    char *error = value_parse_ip(ip, &address);

    if (error || data_port <= 0 || data_port >= UINT16_MAX) {
        *probe = (struct probe) { .error = EDESTADDRREQ };
        free(error);
        return;
    }
    value_format_ip(&address, clean);

    char *target = xasprintf(strchr(clean, ':') ? "%s:[%s]:%lld"
                             : "%s:%s:%lld",
                             stream_ssl_is_configured() ? "ssl" : "tcp", clean,
                             data_port + 1);
    probe_start(probe, target, NULL, NULL);
    probe->wants_hello = true;
    free(target);
}

/* Starts to test a data port.  The error is as in common/data-probe.h. */
void
probe_start_data(struct probe *probe, const char *ip, uint16_t port,
                 int timeout_ms)
{
    *probe = (struct probe) { .error = 0 };
    data_probe_start(&probe->data, ip, port, timeout_ms);
    probe->error = probe->data.error;
}

static int
receive_reply(struct probe *probe)
{
    struct jsonrpc_msg *msg;

    jsonrpc_run(probe->rpc);
    int error = jsonrpc_recv(probe->rpc, &msg);
    if (error) {
        return error;
    }
    if (msg->type == JSONRPC_REPLY) {
        probe->result = json_clone(msg->result);
        probe->result_at = time_wall_msec();
    } else if (msg->type == JSONRPC_ERROR) {
        const char *text = (msg->error->type == JSON_STRING
                            ? json_string(msg->error)
                            : probe_get_string(msg->error, "error"));

        probe->refusal = xmemdup0(text, strcspn(text, "\n"));
        error = EPROTO;
    } else {
        error = EAGAIN;
        poll_immediate_wake();
    }
    jsonrpc_msg_destroy(msg);
    return error;
}

/* Returns EAGAIN while the hello may still come, then 0. */
static int
receive_hello(struct probe *probe, bool expired)
{
    struct jsonrpc_msg *msg;
    int error = jsonrpc_recv(probe->rpc, &msg);

    if (!error) {
        const struct json *hello = probe_get_element(msg->params, 0);

        probe->result = hello ? json_clone(hello) : NULL;
        probe->result_at = time_wall_msec();
        jsonrpc_msg_destroy(msg);
    } else if (error == EAGAIN && probe->needs_hello) {
        return EAGAIN;
    } else if (error == EAGAIN && !expired
               && time_msec() < probe->hello_until) {
        poll_timer_wait_until(probe->hello_until);
        return EAGAIN;
    }
    return 0;
}

/* Advances 'probe'.  Returns true, with a wakeup arranged, if it goes on. */
static bool
probe_step(struct probe *probe, bool expired)
{
    if (probe->error != EAGAIN) {
        return false;
    }
    if (!probe->rpc && !probe->stream) {
        data_probe_run(&probe->data);
        data_probe_wait(&probe->data);
        probe->error = probe->data.error;
        return probe->error == EAGAIN;
    }
    if (probe->stream) {
        probe->error = stream_connect(probe->stream);
        if (!probe->error && probe->wants_hello) {
            probe->rpc = jsonrpc_open(probe->stream);
            probe->stream = NULL;
            probe->hello_until = time_msec() + HELLO_MS;
        }
    }
    if (probe->rpc) {
        probe->error = (probe->wants_hello ? receive_hello(probe, expired)
                        : receive_reply(probe));
    }
    if (probe->error == EAGAIN && expired) {
        probe->error = ETIMEDOUT;
    }
    if (probe->error != EAGAIN) {
        jsonrpc_close(probe->rpc);
        stream_close(probe->stream);
        probe->rpc = NULL;
        probe->stream = NULL;
        return false;
    }
    if (probe->rpc) {
        jsonrpc_wait(probe->rpc);
        jsonrpc_recv_wait(probe->rpc);
    } else {
        stream_connect_wait(probe->stream);
    }
    return true;
}

/* Waits for the 'n' probes.  Those that take longer than 'timeout_ms' fail
 * with ETIMEDOUT. */
void
probe_run(struct probe probes[], size_t n, int timeout_ms)
{
    long long int deadline = time_msec() + timeout_ms;

    for (;;) {
        bool expired = time_msec() >= deadline;
        bool busy = false;

        for (size_t i = 0; i < n; i++) {
            busy = probe_step(&probes[i], expired) || busy;
        }
        if (!busy) {
            return;
        }
        poll_timer_wait_until(deadline);
        poll_block();
    }
}

void
probe_uninit(struct probe *probe)
{
    json_destroy(probe->result);
    free(probe->refusal);
}

/* Returns why 'probe' failed. */
const char *
probe_strerror(const struct probe *probe)
{
    return (probe->refusal ? probe->refusal
            : probe->error == ETIMEDOUT ? "no answer in time"
            : probe->error == EOF ? "connection closed"
            : ovs_strerror(probe->error));
}

/* Replaces the result, if it is a string, by the JSON in that string.  The
 * probe fails unless the result then has 'type'. */
void
probe_parse_text(struct probe *probe, enum json_type type)
{
    struct json *text = probe->result;

    if (text && text->type == JSON_STRING) {
        probe->result = json_from_string(json_string(text));
        json_destroy(text);
    }
    if (probe->result && probe->result->type != type) {
        json_destroy(probe->result);
        probe->result = NULL;
        probe->error = EBADMSG;
    }
}

/* Returns the member 'name' of 'object' if it has 'type', otherwise NULL.
 * 'object' may be NULL or of any type, here and below. */
const struct json *
probe_get(const struct json *object, const char *name, enum json_type type)
{
    const struct json *json = (object && object->type == JSON_OBJECT
                               ? shash_find_data(json_object(object), name)
                               : NULL);

    return json && json->type == type ? json : NULL;
}

/* Returns the string 'name' of 'object', or "". */
const char *
probe_get_string(const struct json *object, const char *name)
{
    const struct json *json = probe_get(object, name, JSON_STRING);

    return json ? json_string(json) : "";
}

/* Returns the integer 'name' of 'object', or 0. */
long long int
probe_get_integer(const struct json *object, const char *name)
{
    const struct json *json = probe_get(object, name, JSON_INTEGER);

    return json ? json_integer(json) : 0;
}

/* Returns the element 'i' of 'array', or NULL. */
const struct json *
probe_get_element(const struct json *array, size_t i)
{
    return array && array->type == JSON_ARRAY ? json_array_at(array, i) : NULL;
}

/* Returns the rows that an 'operation' of a "transact" selected, or NULL. */
const struct json *
probe_get_rows(const struct probe *probe, size_t operation)
{
    return probe_get(probe_get_element(probe->result, operation), "rows",
                     JSON_ARRAY);
}

/* Returns the value of 'key' in the OVSDB map 'column' of 'row', or "". */
const char *
probe_get_key(const struct json *row, const char *column, const char *key)
{
    const struct json *pairs
        = probe_get_element(probe_get(row, column, JSON_ARRAY), 1);
    const struct json *pair;

    for (size_t i = 0; (pair = probe_get_element(pairs, i)); i++) {
        const struct json *name = probe_get_element(pair, 0);
        const struct json *value = probe_get_element(pair, 1);

        if (value && value->type == JSON_STRING && name->type == JSON_STRING
            && !strcmp(json_string(name), key)) {
            return json_string(value);
        }
    }
    return "";
}

/* Returns the object in 'array' whose string 'key' is 'name', or NULL. */
const struct json *
probe_find(const struct json *array, const char *key, const char *name)
{
    const struct json *item;

    for (size_t i = 0; (item = probe_get_element(array, i)); i++) {
        if (!strcmp(probe_get_string(item, key), name)) {
            break;
        }
    }
    return item;
}
