// SPDX-License-Identifier: Apache-2.0
//
// Gives the empty input and some files to a fuzzer, in place of libFuzzer. So the corpora run on
// the sanitized archives of the unit tests, and need no build of their own.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/must.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// The buffer has the size of the file, so that AddressSanitizer sees a read beyond its end.
static void replay(const char *path)
{
    struct stat st;
    fprintf(stderr, "%s\n", path);
    FILE *file = fopen(path, "rb");
    must(file);
    must(fstat(fileno(file), &st) == 0);
    size_t size = (size_t)st.st_size;
    uint8_t *data = malloc(size);
    must(data);
    must(size == 0 || fread(data, size, 1, file) == 1);
    fclose(file);
    LLVMFuzzerTestOneInput(data, size);
    free(data);
}

int main(int argc, char **argv)
{
    replay("/dev/null");
    for (int i = 1; i < argc; i++) {
        replay(argv[i]);
    }
    return 0;
}
