// SPDX-License-Identifier: Apache-2.0
#define _GNU_SOURCE // strptime, timegm
#include "cli/kinds.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

bool name_is_sequential(const char *name)
{
    size_t n = strlen(name), digits = 0;
    while (digits < n && isdigit((unsigned char)name[n - digits - 1])) {
        digits++;
    }
    return digits >= 10;
}

const char *path_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash && slash[1] ? slash + 1 : path;
}

bool path_is_in(const char *path, const char *top)
{
    size_t n = strlen(top);
    return strcmp(top, "/") == 0 ||
           (strncmp(path, top, n) == 0 && (path[n] == '\0' || path[n] == '/'));
}

char *human_size(char text[16], uint64_t bytes)
{
    static const char units[] = "KMGTPE";
    if (bytes < 1024) {
        snprintf(text, 16, "%" PRIu64, bytes);
        return text;
    }
    double v = (double)bytes / 1024;
    size_t unit = 0;
    while (v >= 1023.95 && units[unit + 1]) {
        v /= 1024;
        unit++;
    }
    snprintf(text, 16, "%.1f%c", v, units[unit]);
    return text;
}

bool parse_session(const char *s, int64_t *id)
{
    const char *digits = s[0] == '0' && (s[1] == 'x' || s[1] == 'X') ? s + 2 : s;
    size_t n = strlen(digits);
    if (n == 0 || n > 16 || digits[strspn(digits, "0123456789abcdefABCDEF")] != '\0') {
        return false;
    }
    *id = (int64_t)strtoull(digits, NULL, 16);
    return true;
}

bool parse_seconds(const char *s, int64_t *ms)
{
    if (*s == '\0' || s[strspn(s, "0123456789.")] != '\0') {
        return false;
    }
    char *end;
    double v = strtod(s, &end);
    if (*end != '\0' || v > 1e9) {
        return false;
    }
    *ms = (int64_t)(v * 1000);
    return true;
}

// Reads digits with an optional fraction, and moves *s behind them.
static bool read_amount(const char **s, double *v)
{
    char digits[32];
    size_t n = strspn(*s, "0123456789.");
    if (n == 0 || n >= sizeof(digits)) {
        return false;
    }
    memcpy(digits, *s, n);
    digits[n] = '\0';
    char *end;
    *v = strtod(digits, &end);
    *s += n;
    return *end == '\0';
}

bool parse_bytes(const char *s, int64_t *bytes)
{
    static const char units[] = "kmgt";
    double v;
    if (!read_amount(&s, &v)) {
        return false;
    }
    const char *unit = *s ? strchr(units, tolower((unsigned char)*s)) : NULL;
    if (unit) {
        v *= (double)((int64_t)1024 << 10 * (unit - units));
        s += s[1] == 'i' ? 2 : 1;
    }
    if ((*s && strcasecmp(s, "b") != 0) || v > 9e18) {
        return false;
    }
    *bytes = (int64_t)v;
    return true;
}

static const struct {
    const char *name;
    int64_t ms;
} time_units[] = {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}};
enum { TIME_UNITS = sizeof(time_units) / sizeof(time_units[0]) };

// Reads a unit of time, and moves *s behind it. 0: it is none.
static int64_t read_time_unit(const char **s)
{
    size_t n = strcspn(*s, "0123456789.");
    for (size_t i = 0; i < TIME_UNITS; i++) {
        if (strlen(time_units[i].name) == n && memcmp(time_units[i].name, *s, n) == 0) {
            *s += n;
            return time_units[i].ms;
        }
    }
    return 0;
}

bool parse_duration(const char *s, int64_t *ms)
{
    double sum = 0, v;
    if (*s == '\0') {
        return false;
    }
    for (s += strcmp(s, "0") == 0; *s;) {
        int64_t unit_ms = read_amount(&s, &v) ? read_time_unit(&s) : 0;
        if (unit_ms == 0) {
            return false;
        }
        sum += v * (double)unit_ms;
    }
    if (sum > 9e15) {
        return false;
    }
    *ms = (int64_t)(sum + 0.5);
    return true;
}

char *human_duration(char text[48], int64_t ms)
{
    size_t i = 0;
    while (i + 1 < TIME_UNITS && ms < time_units[i].ms) {
        i++;
    }
    int n = snprintf(text, 48, "%" PRId64 "%s", ms / time_units[i].ms, time_units[i].name);
    int64_t rest = i + 2 < TIME_UNITS ? ms % time_units[i].ms / time_units[i + 1].ms : 0;
    if (rest > 0) {
        snprintf(text + n, 48 - (size_t)n, "%d%s", (int)rest, time_units[i + 1].name);
    }
    return text;
}

// `zone` is what follows the time of day.
static bool seconds_of(struct tm *tm, const char *zone, time_t *t)
{
    struct tm offset = {0};
    const char *end = *zone ? strptime(zone, "%z", &offset) : zone;
    int day = tm->tm_mday;
    if (end == NULL || *end != '\0') {
        return false;
    }
    *t = *zone ? timegm(tm) - offset.tm_gmtoff : mktime(tm);
    return tm->tm_mday == day; // otherwise the month has no such day
}

bool parse_time(const char *s, int64_t *ms)
{
    static const char *const forms[] = {"%Y-%m-%dT%H:%M:%S", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M",
                                        "%Y-%m-%d %H:%M", "%Y-%m-%d"};
    for (size_t i = 0; i < sizeof(forms) / sizeof(forms[0]); i++) {
        struct tm tm = {.tm_isdst = -1};
        const char *end = strptime(s, forms[i], &tm);
        int64_t part = 0, unit = 100;
        if (end && *end == '.' && i < 2) { // as times are printed
            for (end++; *end >= '0' && *end <= '9'; end++, unit /= 10) {
                part += (*end - '0') * unit;
            }
        }
        time_t t;
        if (end && seconds_of(&tm, end, &t)) {
            *ms = (int64_t)t * 1000 + part;
            return true;
        }
    }
    return false;
}
