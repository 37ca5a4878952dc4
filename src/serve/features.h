// SPDX-License-Identifier: Apache-2.0
//
// The operations that Apache's servers lack (ClickHouse Keeper's from 500, pages from 600), and the
// nodes below /keeper by which clients find out which of them a server knows. These nodes are in no
// tree: each server answers for itself. A node that somebody has created at such a path comes
// first.
#pragma once

#include "serve/serve.h"

// Whether clients may send the operation. True for all of Apache's.
bool features_serves(const struct serve_config *cfg, int32_t op);
// Answers exists, getData or a request for the children of a node that the tree does not have.
enum zkerr features_read(int32_t op, struct slice path, struct buf *out);
