// SPDX-License-Identifier: Apache-2.0
//
// For a program that has its server inside: the client gets its sockets from a function instead of
// connecting to an address. This is not part of the public interface.
#pragma once

struct reeve;

// Returns a connected, non-blocking socket, which the client closes; or -1 with errno set. It is
// called on the thread that runs the client.
typedef int client_connector_fn(void *ctx);

// Before the client begins to connect. The addresses of its servers only appear in log lines then.
void client_use_connector(struct reeve *zk, client_connector_fn *connector, void *ctx);
