// SPDX-License-Identifier: Apache-2.0
//
// Lets a long computation offer its core to other threads. When all cores compute, Linux can leave
// a thread that has woken up waiting for some ticks of 4 ms.
#pragma once

// For code that may compute for long, about every 100 microseconds. It changes no result, and does
// nothing on a thread without a hook.
void give_way(void);
// Sets the hook of the calling thread. NULL: none.
void give_way_with(void (*hook)(void *ctx), void *ctx);
