// SPDX-License-Identifier: Apache-2.0
//
// The files of the console's page. They need no login, because the login form is among them.
#pragma once

#include "base/slice.h"

// `name` is what follows "/console/", and "" is the page. False: there is no such file.
bool kconsole_page_get(struct slice name, const char **type, struct slice *content);
