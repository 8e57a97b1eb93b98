/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "verbs/turn.h"

#include "verbs/cq.h"

/* Turns given in one visit of a lane, at most. */
#define AT_MOST 32

/* Visits in a row without any, at most. */
#define PUT_OFF 64

void
turn_init(struct turn *turn, turn_func *run)
{
    *turn = (struct turn) { .run = run };
    list_init(&turn->node);
}

/* turn_begin() where somebody stands in line, or it is somebody's turn. */
bool
turn_begin_slow(struct lane *lane, struct turn *turn)
{
    if (lane->turn == turn) {
        return true;
    }
    bool alone = lane->turns.next == &turn->node
                 && lane->turns.prev == &turn->node;
    if (alone && !lane->turn) {
        turn_leave(turn);
        turn->credit = (int32_t) (turns_alone(lane) * TURN_BYTES);
        return true;
    }
    turn_wait(lane, turn);
    return false;
}

/* The owner of 'turn' has more to send, and goes to the end of the line unless
 * it stands in it. */
void
turn_wait(struct lane *lane, struct turn *turn)
{
    if (!turn_is_in_line(turn)) {
        list_push_back(&lane->turns, &turn->node);
    }
}

/* The owner of 'turn', which began, finds no room: when there is some it is
 * still its turn. */
void
turn_blocked(struct lane *lane, struct turn *turn)
{
    list_remove(&turn->node);
    list_push_back(lane->turns.next, &turn->node);      /* In front. */
    turn->blocked = true;
}

/* 'n' turns in one begin, or go on.  Credit is not saved up, but debts
 * stay. */
static void
grant(struct turn *turn, unsigned int n)
{
    const int32_t most = (int32_t) (n * TURN_BYTES);

    if (!turn->blocked) {
        turn->credit = (turn->credit < 0 ? turn->credit : 0) + most;
    } else if (turn->credit > most) {
        turn->credit = most;    /* It was alone. */
    }
    turn->blocked = turn->sent = false;
}

/* 'poller' visits 'lane', and somebody stands in line.  Returns true if it has
 * completions enough for now: those who are about to post again then come
 * into line before the others go on.  A stream has much under way meanwhile;
 * shared memory has not. */
bool
turn_can_wait(struct lane *lane, const struct cq_poller *poller)
{
    bool can = lane->stream.fd >= 0 && poller
               && (poller->got == poller->n || poller->is_behind)
               && lane->n_put_off < PUT_OFF;

    lane->n_put_off = can ? lane->n_put_off + 1 : 0;
    return can;
}

/* Gives those in line on 'lane' their turns, as long as there is room, until
 * each had one; if they are few, until they had as many as one that is alone.
 * Returns how many sent something. */
unsigned int
turn_run(struct lane *lane, struct cq_poller *poller)
{
    const struct list *last = lane->turns.prev;
    unsigned int n_sent = 0;
    unsigned int at_least = turns_alone(lane);
    unsigned int n_turns = 0;
    bool round = false;

    while (n_turns < AT_MOST && !(round && n_turns >= at_least)) {
        if (list_is_empty(&lane->turns) || lane->dead) {
            break;
        }
        struct turn *turn = LIST_ELEMENT(lane->turns.next, struct turn, node);
        round = round || &turn->node == last;
        list_remove(&turn->node);
        unsigned int n = list_is_empty(&lane->turns) ? at_least : 1;
        grant(turn, n);
        n_turns += n;
        lane->turn = turn;
        turn->run(lane, turn, poller);
        lane->turn = NULL;
        n_sent += turn->sent;
        if (turn->blocked) {
            break;
        }
    }
    return n_sent;
}
