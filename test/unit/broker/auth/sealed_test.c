// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/auth/sealed.h"

#define PASSWORD "p\xc3\xa4ss\xf0\x9f\x98\x80"

// What Kafka 3.9.1 has made of PASSWORD with the secret "secret".
static const char of_kafka[] =
    "initializationVector:o6+R1loEHXkGLT3L/wFP5Q==,keyLength:128,salt:7U4cmAUXLAtXwD1pVF7JUu17c"
    "LH1mPvsI3AKTJR+/3lvDnAKoB3Jbk+kwmg3yflsgCDnNGsyYIyUEwXv5+f69LLUz9VqtfRbuTxSt/rPsa+0pt7ACI+"
    "s0MJvi/jvNwhCnyoInEIqUbjbH158HDkIQyVgWDAlyPNY7Q7iS+f3dqGeDWoIyWU7E6oJ4XTi5dhmfd505bm47Hyml"
    "LFdG8AhQr2iPyE8UEdU3f/NDXK01NrdwVV6nlNDYFbvaiss1dXR7GAlJ0b3eVAVdoF9OC2p2RITEODa9YjFEPbdl+/"
    "Ar+CU9UzHUQByCd2z5p2zP17vJli9XBaF7oi4SzDDOvyL0A==,keyFactoryAlgorithm:PBKDF2WithHmacSHA512"
    ",cipherAlgorithm:AES/CBC/PKCS5Padding,iterations:4096,passwordLength:6,encryptedPassword:k"
    "SelmWvJ36ttaHTsjVLn8w==";

static void test_values_are_read_only_with_their_secret(void **state)
{
    (void)state;
    struct arena mem = {0};
    struct slice ours = ksealed_make("secret", SLICE_LIT(PASSWORD), SLICE_LIT("1"), &mem);
    const struct slice both[] = {slice_str(of_kafka), ours};
    for (size_t i = 0; i < 2; i++) {
        assert_true(ksealed_is(both[i]));
        assert_true(slice_eq_str(ksealed_open("secret", both[i], &mem), PASSWORD));
        assert_null(ksealed_open("other", both[i], &mem).p);
        assert_null(ksealed_open("", both[i], &mem).p);
        assert_null(ksealed_open("secret", slice_head(both[i], both[i].n - 4), &mem).p);
    }
    assert_false(slice_eq(ours, ksealed_make("secret", SLICE_LIT(PASSWORD), SLICE_LIT("2"), &mem)));
    assert_false(ksealed_is(SLICE_LIT("salt:pepper,iterations:1")));
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_are_read_only_with_their_secret)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
