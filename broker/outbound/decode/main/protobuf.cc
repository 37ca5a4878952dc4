// SPDX-License-Identifier: Apache-2.0
//
// Protobuf, with Google's libprotobuf: it parses the text of a schema, reads a message and prints its
// standard JSON. The library has no interface for C.
#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/dynamic_message.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/stubs/strutil.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

extern "C" {
#include "broker/outbound/decode/main/formats.h"
}

namespace pb = google::protobuf;
using std::string;

static const source imports[] = {
#define IMPORT(owner, name, text) \
    {owner "/type/" name ".proto", "syntax = 'proto3'; package " owner ".type; " text},
#include "broker/outbound/decode/main/imports.def"
};

struct first_error : pb::io::ErrorCollector, pb::DescriptorPool::ErrorCollector {
    string text;

    void AddError(int line, int, const string &why) override
    {
        text = text.empty() ? "line " + std::to_string(line + 1) + ": " + why : text;
    }

    void AddError(const string &, const string &element, const pb::Message *, ErrorLocation,
                  const string &why) override
    {
        text = text.empty() ? element + ": " + why : text;
    }
};

static const char url_prefix[] = "type.googleapis.com";

// The printer knows the well-known types by their names, and this resolver can hide those.
struct resolver : pb::util::TypeResolver {
    std::unique_ptr<pb::util::TypeResolver> source;
    bool is_literal = false; // Any, Timestamp and their like are printed as other messages are.

    explicit resolver(const pb::DescriptorPool *pool)
        : source(pb::util::NewTypeResolverForDescriptorPool(url_prefix, pool))
    {
    }

    pb::util::Status ResolveMessageType(const string &url, pb::Type *type) override
    {
        pb::util::Status status = source->ResolveMessageType(url, type);
        if (is_literal) {
            type->clear_name();
        }
        return status;
    }

    pb::util::Status ResolveEnumType(const string &url, pb::Enum *type) override
    {
        return source->ResolveEnumType(url, type);
    }
};

struct proto_schema {
    pb::DescriptorPool pool;
    pb::DynamicMessageFactory factory{&pool};
    resolver types{&pool};
    const pb::FileDescriptor *file = nullptr;
    first_error error;
};

// ---- schemas

static bool is_idle_option(const pb::Message &m)
{
    const auto *option = dynamic_cast<const pb::UninterpretedOption *>(&m);
    if (!option) {
        return false;
    }
    const string &name = option->name(0).name_part();
    return name != "allow_alias" && name != "map_entry" && name != "message_set_wire_format";
}

// Most options mean nothing to a reader, and may be from a missing import or a later Protobuf.
static void drop_options(pb::Message *m)
{
    const pb::Reflection *r = m->GetReflection();
    std::vector<const pb::FieldDescriptor *> fields;
    r->ListFields(*m, &fields);
    for (const pb::FieldDescriptor *f : fields) {
        if (f->message_type() && !f->is_repeated()) {
            drop_options(r->MutableMessage(m, f));
        } else if (f->message_type()) {
            for (int i = r->FieldSize(*m, f); i-- > 0;) {
                drop_options(r->MutableRepeatedMessage(m, f, i));
                if (is_idle_option(r->GetRepeatedMessage(*m, f, i))) {
                    r->SwapElements(m, f, i, r->FieldSize(*m, f) - 1);
                    r->RemoveLast(m, f);
                }
            }
        }
    }
}

// Some serializers register a descriptor in base64, and some registries return that as it is.
static bool parse(proto_schema *s, const char *text, pb::FileDescriptorProto *file)
{
    string bytes;
    if (pb::Base64Unescape(text, &bytes) && file->ParseFromString(bytes)) {
        return true;
    }
    file->Clear();
    pb::io::ArrayInputStream in(text, static_cast<int>(strlen(text)));
    pb::io::Tokenizer tokens(&in, &s->error);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&s->error);
    if (!parser.Parse(&tokens, file)) {
        return false;
    }
    file->clear_source_code_info();
    drop_options(file);
    return true;
}

// An unknown import is empty, so it matters only if one of its types is used.
static const char *built_in(const string &name)
{
    for (const source &known : imports) {
        if (name == known.name) {
            return known.text;
        }
    }
    return "";
}

static const pb::FileDescriptor *add_file(proto_schema *s, const string &name, const char *text)
{
    pb::FileDescriptorProto file;
    if (const pb::FileDescriptor *added = s->pool.FindFileByName(name)) {
        return added;
    }
    if (const auto *own = pb::DescriptorPool::generated_pool()->FindFileByName(name)) {
        own->CopyTo(&file);
    } else if (!parse(s, text, &file)) {
        return nullptr;
    }
    file.set_name(name);
    for (const string &other : file.dependency()) {
        add_file(s, other, built_in(other));
    }
    return s->pool.BuildFileCollectingErrors(file, &s->error);
}

static void *compile(const source *v, size_t n, buf *out)
{
    auto s = std::make_unique<proto_schema>();
    for (size_t i = 0; i < n; i++) {
        s->file = add_file(s.get(), v[i].name, v[i].text);
        if (!s->file) {
            format_fail(out, "%s", s->error.text.c_str());
            return nullptr;
        }
    }
    return s.release();
}

static void free_schema(void *schema)
{
    delete static_cast<proto_schema *>(schema);
}

// ---- messages

// A map has a hidden nested type. If the index names one, the serializer has not counted them.
static const pb::Descriptor *nested(const pb::Descriptor *outer, int index)
{
    int n = outer->nested_type_count();
    if (index < n && !outer->nested_type(index)->options().map_entry()) {
        return outer->nested_type(index);
    }
    for (int i = 0; i < n; i++) {
        if (!outer->nested_type(i)->options().map_entry() && index-- == 0) {
            return outer->nested_type(i);
        }
    }
    return nullptr;
}

static const pb::Descriptor *type_of(const pb::FileDescriptor *file, const payload *in)
{
    int first = in->indexes_n ? in->indexes[0] : 0;
    const auto *type = first < file->message_type_count() ? file->message_type(first) : nullptr;
    for (size_t i = 1; type && i < in->indexes_n; i++) {
        type = nested(type, in->indexes[i]);
    }
    return type;
}

// The printer would pass over extensions and groups without a word.
static void drop_unprintable(pb::Message *m)
{
    const pb::Reflection *r = m->GetReflection();
    std::vector<const pb::FieldDescriptor *> fields;
    r->ListFields(*m, &fields);
    for (const pb::FieldDescriptor *f : fields) {
        if (f->is_extension() || f->type() == pb::FieldDescriptor::TYPE_GROUP) {
            r->ClearField(m, f);
        } else if (f->message_type() && !f->is_repeated()) {
            drop_unprintable(r->MutableMessage(m, f));
        } else if (f->message_type()) {
            for (int i = 0; i < r->FieldSize(*m, f); i++) {
                drop_unprintable(r->MutableRepeatedMessage(m, f, i));
            }
        }
    }
}

static pb::util::Status print(proto_schema *s, const pb::Message &m, bool is_literal, string *json)
{
    pb::util::JsonPrintOptions how;
    how.preserve_proto_field_names = true;
    how.always_print_primitive_fields = s->file->syntax() == pb::FileDescriptor::SYNTAX_PROTO3;
    s->types.is_literal = is_literal;
    json->clear();
    return pb::util::BinaryToJsonString(&s->types, url_prefix + ("/" + m.GetTypeName()),
                                        m.SerializeAsString(), json, how);
}

static bool decode(void *schema, const payload *in, buf *out)
{
    auto *s = static_cast<proto_schema *>(schema);
    const pb::Descriptor *type = type_of(s->file, in);
    if (!type) {
        return format_fail(out, "it has no message with these indexes");
    }
    std::unique_ptr<pb::Message> m(s->factory.GetPrototype(type)->New());
    if (!m->ParseFromArray(in->p, static_cast<int>(in->n))) {
        return format_fail(out, "they are no %s", type->full_name().c_str());
    }
    size_t unknown = m->ByteSizeLong();
    m->DiscardUnknownFields();
    drop_unprintable(m.get());
    unknown -= m->ByteSizeLong();
    string json;
    pb::util::Status status = print(s, *m, false, &json);
    if (!status.ok()) { // The type in an Any is seldom a part of the schema.
        status = print(s, *m, true, &json);
    }
    if (!status.ok() || json.empty()) {
        return format_fail(out, "%s", status.message().ToString().c_str());
    }
    if (unknown && json.back() == '}') {
        string member = json == "{}" ? "\"@unknown_bytes\":" : ",\"@unknown_bytes\":";
        json.insert(json.size() - 1, member + std::to_string(unknown));
    }
    format_put(out, json.data(), json.size());
    return true;
}

const format format_protobuf = {compile, decode, free_schema};
