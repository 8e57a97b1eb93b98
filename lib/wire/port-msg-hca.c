/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#include "wire/port-msg-hca.h"

/* An errno, as one end may tell the other. */
static bool
is_errno(uint32_t error)
{
    return error && error < 4096;
}

/* Checks the values of '*msg', whose form was checked: numbers that a device
 * can have, and nothing where nothing is to be said. */
bool
port_msg_hca_qp_is_valid(const struct port_msg_hca_qp *msg)
{
    if (msg->qpn > 0xffffff || msg->peer_qpn > 0xffffff
        || (msg->state < PORT_HCA_QP_LEAVING && msg->goal)
        || (msg->state == PORT_HCA_QP_READY) != (msg->to != 0)
        || msg->to > 0xffffff) {
        return false;
    }
    switch (msg->state) {
    case PORT_HCA_QP_MADE:
    case PORT_HCA_QP_READY:
    case PORT_HCA_QP_SEALED:
        return msg->hca_qpn && msg->hca_qpn <= 0xffffff
               && msg->psn <= 0xffffff && !msg->error;
    case PORT_HCA_QP_FAILED:
        return !msg->hca_qpn && !msg->psn && is_errno(msg->error);
    case PORT_HCA_QP_LEAVING:
    case PORT_HCA_QP_DRAINED:
        return msg->hca_qpn && msg->hca_qpn <= 0xffffff && !msg->psn
               && !msg->error && msg->goal;
    case PORT_HCA_QP_LEFT:
        return msg->hca_qpn && msg->hca_qpn <= 0xffffff
               && msg->psn <= 0xffffff
               && (!msg->error || (is_errno(msg->error) && !msg->psn));
    case PORT_HCA_QP_UNFIT:
        return msg->hca_qpn && msg->hca_qpn <= 0xffffff && !msg->psn
               && is_errno(msg->error) && !msg->goal;
    default:
        return false;
    }
}

/* The same of a key. */
bool
port_msg_hca_key_is_valid(const struct port_msg_hca_key *msg)
{
    switch (msg->op) {
    case PORT_HCA_KEY_ASK:
    case PORT_HCA_KEY_INVALIDATE:
    case PORT_HCA_KEY_INVALIDATED:
    case PORT_HCA_KEY_TOLD:
        return !msg->hca_rkey && !msg->error;
    case PORT_HCA_KEY_ANSWER:
        return !msg->error || (is_errno(msg->error) && !msg->hca_rkey);
    case PORT_HCA_KEY_TELL:
        return !msg->error;
    default:
        return false;
    }
}
