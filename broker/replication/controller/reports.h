// SPDX-License-Identifier: Apache-2.0
//
// Writes the conditions of this broker's replicas, and the list of offline ones, to the znodes.
// replica/condition.h keeps both up to date.
#pragma once

struct kreplicas;

void kreports_run(struct kreplicas *rm); // ends a round: reports what has changed
