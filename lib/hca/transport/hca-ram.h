/* SPDX-License-Identifier: Apache-2.0
 * Copyright (c) 2026 The ovs-pvrdma authors.
 */
#ifndef HCA_TRANSPORT_HCA_RAM_H
#define HCA_TRANSPORT_HCA_RAM_H 1

/* A guest's whole RAM on an adapter.
 * ==================================
 *
 * The large ranges of a bus are registered in blocks, in the background, with
 * local rights only.  Any list of the guest's pages can then be the SGEs of a
 * request.
 *
 * Place: hca-transport.c owns it, and lanes (hca-lane.h) look pages up.
 *
 * Life cycle: the owner destroys it when hca_ram_is_outdated(), after no lane
 * can find it and no request points into it.
 *
 * Thread-safety: hca_ram_find() needs no lock once hca_ram_get_status() has
 * returned 0.  All else needs the device's mutex and no lane. */

#include <stddef.h>
#include <stdint.h>

struct bus;
struct hca_pd;
struct hca_ram;
struct hca_sge;
struct shadow_link;

struct hca_ram *hca_ram_create(struct shadow_link *, struct hca_pd *,
                               const struct bus *);
void hca_ram_destroy(struct hca_ram *);

int hca_ram_get_status(struct hca_ram *);
bool hca_ram_is_outdated(struct hca_ram *);
bool hca_ram_find(const struct hca_ram *, const uint8_t *base, uint32_t size,
                  struct hca_sge *);

#endif /* lib/hca/transport/hca-ram.h */
