// SPDX-License-Identifier: Apache-2.0
//
// How the names and attributes that clients choose are spelled in /metrics. One malformed line
// makes Prometheus refuse the whole page, and a client must not be able to write a metric of the
// broker or the labels that say who it is.
#pragma once

#include "broker/inbound/telemetry/otlp.h"

// Appends the name with _ for all but letters and digits. The result begins with org_apache_kafka_
// or gets the prefix client_, and no metric of the broker begins with either.
// False: the name is empty or too long.
bool kspell_name(struct slice name, struct buf *to);

// Appends the attributes as labels, in the order of their keys. A key that the broker or Prometheus
// sets gets the prefix exported_. False, and nothing is appended: they exceed a limit, two keys
// have the same spelling, or a value is no text.
bool kspell_attributes(struct kotlp_attributes all, struct buf *to);

// Appends one of the broker's labels. The value is cut at the limit, and has ? for what is no text.
void kspell_label(const char *key, struct slice value, struct buf *to);
