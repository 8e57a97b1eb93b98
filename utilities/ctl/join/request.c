/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */

/* The command line of "host-join" and "host-leave", their time limit, and
 * their output. */

#include <config.h>

#include <getopt.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/escape.h"
#include "common/value.h"
#include "ctl/base/pvctl-options.h"
#include "ctl/definitions/settings.h"
#include "ctl/join/join-private.h"
#include "openvswitch/shash.h"
#include "openvswitch/vlog.h"
#include "timeval.h"
#include "util.h"

#define DEFAULT_TIMEOUT_S 30
#define PAUSE_MS 50

#define JOIN_USAGE                                                      \
    "pvrdma-ctl host-join REMOTE [--switch=SWITCH] [--name=NAME] "      \
    "[--ip=ADDRESS] [--private-key=FILE --certificate=FILE --ca-cert=FILE]"
#define LEAVE_USAGE "pvrdma-ctl host-leave [--end-traffic] [--force]"

static const struct option join_options[] = {
    { "switch", required_argument, NULL, 's' },
    { "name", required_argument, NULL, 'n' },
    { "system-id", required_argument, NULL, 'n' },
    { "ip", required_argument, NULL, 'i' },
    { "address", required_argument, NULL, 'i' },
    { "encap-ip", required_argument, NULL, 'i' },
    { "private-key", required_argument, NULL, 'p' },
    { "certificate", required_argument, NULL, 'c' },
    { "ca-cert", required_argument, NULL, 'C' },
    { "timeout", required_argument, NULL, 't' },
    { "help", no_argument, NULL, 'h' },
    { NULL, 0, NULL, 0 },
};

static const struct option leave_options[] = {
    { "force", no_argument, NULL, 'F' },
    { "timeout", required_argument, NULL, 't' },
    { "help", no_argument, NULL, 'h' },
    { NULL, 0, NULL, 0 },
};

static volatile sig_atomic_t interrupted;

/* Ends the program unless 'name' can name a 'kind' of thing. */
void
join_check_name(const char *kind, const char *name)
{
    struct ctl_context ctx = { .error = NULL };

    if (!settings_check_name(&ctx, kind, name)) {
        ctl_fatal("%s", ctx.error);
    }
}

static void
set_once(char **valuep, const char *option, const char *value)
{
    if (*valuep && strcmp(*valuep, value) != 0) {
        ctl_fatal("--%s is given twice, as %s and %s; give one", option,
                  *valuep, value);
    }
    free(*valuep);
    *valuep = xstrdup(value);
}

static void
set_ip(struct join_request *r, const char *text)
{
    char clean[INET6_ADDRSTRLEN];
    struct in6_addr ip;
    char *must = value_parse_ip(text, &ip);

    if (must) {
        ctl_fatal("--ip %s, not \"%s\"", must, text);
    }
    value_format_ip(&ip, clean);
    set_once(&r->ip, "ip", clean);
}

static void
add_switches(struct join_request *r, const char *list)
{
    struct sset names;
    const char *name;

    sset_from_delimited_string(&names, list, VALUE_SEPARATORS);
    if (sset_is_empty(&names) || list[0] == '-') {
        ctl_fatal("--switch names no switch; write, for example, --switch "
                  "dvs0");
    }
    SSET_FOR_EACH (name, &names) {
        join_check_name("a switch", name);
        sset_add(&r->switches, name);
    }
    sset_destroy(&names);
}

static void
take_option(struct join_request *r, int c, const char *value)
{
    if (c == 's') {
        add_switches(r, value);
    } else if (c == 'n') {
        set_once(&r->name, "name", value);
    } else if (c == 'i') {
        set_ip(r, value);
    } else if (c == 'p') {
        pvctl_options.private_key = value;
    } else if (c == 'c') {
        pvctl_options.certificate = value;
    } else if (c == 'C') {
        pvctl_options.ca_cert = value;
    } else if (c == 't') {
        pvctl_options_set_timeout(value);
    } else if (c == 'F') {
        r->force = true;
    }
}

/* Fills 'r' from the command in 'argv' and the 'options' that stood before it.
 * Ends the program on a mistake. */
void
join_request_parse(struct join_request *r, int argc, char *argv[],
                   const struct shash *options)
{
    bool joins = !strcmp(argv[0], "host-join");
    const struct option *known = joins ? join_options : leave_options;
    const char *usage = joins ? JOIN_USAGE : LEAVE_USAGE;
    const struct shash_node *node;
    int c;

    svec_init(&r->servers);
    sset_init(&r->switches);
    SHASH_FOR_EACH (node, options) {
        const struct option *o = known;

        while (o->name && strcmp(o->name, node->name + 2) != 0) {
            o++;
        }
        if (!o->name) {
            ctl_fatal("%s has no option %s; usage: %s", argv[0], node->name,
                      usage);
        }
        take_option(r, o->val, node->data);
    }

    optind = opterr = 0;
    while ((c = getopt_long(argc, argv, joins ? "-:p:c:C:t:h" : "-:t:h", known,
                            NULL)) != -1) {
        if (c == 'h') {
            printf("usage: %s\nSee pvrdma-ctl(8).\n", usage);
            exit(EXIT_SUCCESS);
        } else if (c == 1 && joins) {
            svec_add(&r->servers, optarg);
        } else if (c == 1 || c == '?' || c == ':') {
            ctl_fatal("%s: %s %s; usage: %s", argv[0], argv[optind - 1],
                      c == ':' ? "needs a value" : "is not understood", usage);
        } else {
            take_option(r, c, optarg);
        }
    }
    if (optind < argc) {
        ctl_fatal("%s cannot be combined with other commands; run it alone",
                  argv[0]);
    }
    if (joins && !r->servers.n) {
        ctl_fatal("host-join: name the database's servers; usage: %s", usage);
    }
    if (pvctl_options.local.schema || pvctl_options.local.file) {
        ctl_fatal("--schema and --file are options of init-local; usage: %s",
                  usage);
    }

    const char *env = getenv("OVS_CTL_TIMEOUT");
    if (!pvctl_options.timeout && env && env[0]
        && !str_to_uint(env, 10, &pvctl_options.timeout)) {
        ctl_fatal("OVS_CTL_TIMEOUT=%s: it is a number of seconds", env);
    }

    /* The messages repeat what the libraries would log. */
    vlog_set_levels(NULL, VLF_CONSOLE, VLL_EMER);
}

/* Returns how long one step may wait. */
int
join_get_timeout_ms(void)
{
    unsigned int seconds = pvctl_options.timeout;

    return (int) (seconds ? MIN(seconds, 3600) : DEFAULT_TIMEOUT_S) * 1000;
}

static void
note_signal(int signal_number OVS_UNUSED)
{
    interrupted = true;
}

/* With 'catch', keeps signals from ending the program between two changes. */
void
join_catch_signals(bool catch)
{
    struct sigaction action = { .sa_handler = catch ? note_signal : SIG_DFL,
                                .sa_flags = SA_RESTART };

    sigaction(SIGHUP, &action, NULL);
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

bool
join_is_interrupted(void)
{
    return interrupted;
}

/* Pauses between two tests of a condition.  Returns false at 'deadline'. */
bool
join_pause(long long int deadline)
{
    poll(NULL, 0, PAUSE_MS);
    return time_msec() < deadline;
}

/* Prints a line, to the standard error if the standard output is for JSON. */
void
join_say(const char *format, ...)
{
    FILE *stream = pvctl_wants_json() ? stderr : stdout;
    va_list args;

    va_start(args, format);
    char *raw = xvasprintf(format, args);
    va_end(args);

    char *text = escape_string(raw, TEXT_LINES);
    fprintf(stream, "%s\n", text);
    fflush(stream);
    free(text);
    free(raw);
}

/* Prints and frees 'error'.  Returns true if it is NULL. */
bool
join_report(char *error)
{
    bool ok = !error;

    if (error) {
        ovs_error(0, "%s", error);
        free(error);
    }
    return ok;
}

/* Returns 'names', sorted and with 'separator' between them, malloc()ed. */
char *
join_list(const struct sset *names, const char *separator)
{
    struct svec list = SVEC_EMPTY_INITIALIZER;
    const char *name;

    SSET_FOR_EACH (name, names) {
        svec_add(&list, name);
    }
    svec_sort(&list);

    char *text = svec_join(&list, separator, "");
    svec_destroy(&list);
    return text;
}
