// SPDX-License-Identifier: Apache-2.0
//
// With checked arguments, these calls of OpenSSL fail only without memory or randomness.
#include "broker/main/init/authority.h"

#include <inttypes.h>
#include <openssl/rand.h>

#include "base/must.h"

static void need(bool succeeded)
{
    if (!succeeded) {
        ERR_print_errors_fp(stderr);
        exit(1);
    }
}

static uint64_t new_number(void)
{
    uint64_t number;
    need(RAND_bytes((uint8_t *)&number, sizeof(number)) == 1);
    return number | 1;
}

static void extend(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    need(extension && X509_add_ext(certificate, extension, -1));
    X509_EXTENSION_free(extension);
}

// The certificate is valid since yesterday, because the clocks of other machines may be behind.
static X509 *begin(EVP_PKEY *key, const char *name, int days)
{
    X509 *c = X509_new();
    need(key && c && X509_set_version(c, X509_VERSION_3) && X509_set_pubkey(c, key));
    need(ASN1_INTEGER_set_uint64(X509_get_serialNumber(c), new_number()));
    need(X509_time_adj_ex(X509_getm_notBefore(c), -1, 0, NULL));
    need(X509_time_adj_ex(X509_getm_notAfter(c), days, 0, NULL));
    need(X509_NAME_add_entry_by_NID(X509_get_subject_name(c), NID_commonName, MBSTRING_ASC,
                                    (const uint8_t *)name, -1, -1, 0));
    extend(c, NULL, NID_subject_key_identifier, "hash");
    return c;
}

static void sign(const struct authority *a, X509 *certificate)
{
    need(X509_set_issuer_name(certificate, X509_get_subject_name(a->certificate)));
    need(X509_sign(certificate, a->key, EVP_sha256()) > 0);
}

static void encode(const EVP_PKEY *key, const X509 *certificate, struct buf *pem)
{
    BIO *out = BIO_new(BIO_s_mem());
    need(out && (!key || PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL)));
    need(PEM_write_bio_X509(out, certificate));
    char *text;
    long n = BIO_get_mem_data(out, &text);
    buf_put(pem, text, (size_t)n);
    BIO_free(out);
}

void authority_init(struct authority *a)
{
    char name[64]; // unique, so that one trust store can hold the authorities of several clusters
    snprintf(name, sizeof(name), "Reeve authority %016" PRIx64, new_number());
    a->key = EVP_EC_gen("P-256");
    a->certificate = begin(a->key, name, AUTHORITY_DAYS);
    extend(a->certificate, NULL, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
    extend(a->certificate, NULL, NID_key_usage, "critical,keyCertSign,cRLSign");
    sign(a, a->certificate);
}

bool authority_decode(struct authority *a, struct slice pem)
{
    char no_password[] = "";
    BIO *in = BIO_new_mem_buf(pem.p, (int)pem.n);
    need(in);
    a->key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_password);
    need(BIO_reset(in) == 1);
    a->certificate = PEM_read_bio_X509(in, NULL, NULL, no_password);
    BIO_free(in);
    return a->key && a->certificate && X509_verify(a->certificate, a->key) == 1;
}

void authority_encode(const struct authority *a, struct buf *pem)
{
    encode(a->key, a->certificate, pem);
}

void authority_encode_public(const struct authority *a, struct buf *pem)
{
    encode(NULL, a->certificate, pem);
}

int authority_days_left(const struct authority *a)
{
    int days, seconds;
    need(ASN1_TIME_diff(&days, &seconds, NULL, X509_get0_notAfter(a->certificate)));
    return days;
}

void authority_issue(const struct authority *a, const char *host, int days, struct buf *pem)
{
    must(!strchr(host, ','));
    char name[300];
    ASN1_OCTET_STRING *address = a2i_IPADDRESS(host);
    snprintf(name, sizeof(name), "%s:%s", address ? "IP" : "DNS", host);
    ASN1_OCTET_STRING_free(address);

    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *c = begin(key, AUTHORITY_NODE_NAME, days);
    extend(c, NULL, NID_subject_alt_name, name);
    extend(c, NULL, NID_basic_constraints, "critical,CA:FALSE");
    extend(c, NULL, NID_key_usage, "critical,digitalSignature");
    extend(c, NULL, NID_ext_key_usage, "serverAuth,clientAuth");
    extend(c, a->certificate, NID_authority_key_identifier, "keyid");
    sign(a, c);
    need(X509_verify(c, a->key) == 1); // fails if the private half of the key is damaged
    encode(key, c, pem);
    X509_free(c);
    EVP_PKEY_free(key);
}

void authority_fini(struct authority *a)
{
    X509_free(a->certificate);
    EVP_PKEY_free(a->key);
}
