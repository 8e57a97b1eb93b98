/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef PATH_CHANNEL_H
#define PATH_CHANNEL_H 1

/* Opens and closes channels, and binds QPs to them, as the agent says. */

#include "verbs/device-private.h"

/* A device's state of path/.  Guarded by the device's mutex. */
struct paths {
    struct list moves;          /* QPs that are moving: qp-move.h. */
    uint64_t n_moved, n_stayed; /* Moves that came about, or not. */
    uint64_t goal_ns;           /* When qp_goal_run() looks; 0: no need. */
    uint64_t spread_ns;         /* When spread_run() looks again. */
    uint64_t td_ns;             /* When it looks for thread domains without
                                 * a lane; 0: there are none. */
    uint64_t td_every_ns;
    struct list closed_channels;        /* To be freed by channel_reap(). */
};

void paths_init(struct paths *, struct device *);
void channel_set_id(struct device *, struct channel *, uint32_t id);
void channel_handle_new(void *device, const struct port_msg_channel *,
                        const int fds[2]);
void channel_handle_bound(void *device, const struct port_msg_bound *);
void channel_handle_answer(void *device, const struct port_msg_answer *);
void channel_handle_revoke(void *device, const struct port_msg_revoke *);
void channel_handle_marks(void *device, const struct port_msg_marks *);
void channel_catch_up(struct lane *);
void channel_close(struct device *, struct channel *);
void channel_hang_up(struct device *, struct channel *);
void channel_close_hung_up(struct device *);
uint16_t channel_get_resume_flags(const struct channel *);
void channel_reap(struct device *);
bool channel_ask_again(struct device *, uint64_t now_ns);
int channel_open_lane(struct device *, struct channel *, int shm_fd,
                      uint64_t size, unsigned int side, unsigned int flags,
                      unsigned int number, struct lane **);
void channel_lanes_handle_new(void *device, const struct port_msg_lane *,
                              int fd);
void channel_lanes_want(struct device *, struct channel *, uint64_t now_ns);
void channel_lanes_end_moves(struct device *, const struct channel *);
int channel_stream_open(struct device *, struct channel *, int fd,
                        unsigned int number, uint32_t generation);
void channel_show_streams(struct device *, const struct channel *);
void channel_handle_host_lost(void *device, const struct port_msg_host_lost *);
void channel_handle_stream(void *device, const struct port_msg_stream *,
                           int fd);
void channel_stream_event(struct channel *);

#endif /* lib/path/channel.h */
