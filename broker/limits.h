// SPDX-License-Identifier: Apache-2.0
//
// Every limit of reeve-broker that a client or an operator can reach and that is not a setting,
// with its reason. Settings are in server/settings.def.
#pragma once
