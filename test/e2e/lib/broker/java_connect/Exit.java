// SPDX-License-Identifier: Apache-2.0
//
// The connectors of Kafka 4.3 look for this class here, and Kafka 4.4 has moved it.
package org.apache.kafka.common.utils;

public class Exit extends org.apache.kafka.common.utils.internals.Exit {}
