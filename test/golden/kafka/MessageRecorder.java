// SPDX-License-Identifier: Apache-2.0
//
// Writes messages.txt: for every API that the broker knows and each of its versions, requests and
// responses with random values, encoded by Kafka's own schemas. A line is
//
//   <api>_<request|response> <version> <flexible> <hex bytes> <fields as kmsg_fmt() prints them>
//
// Run it with the class path of kafka-clients: java MessageRecorder.java key... >messages.txt
// key:version leaves out the earlier versions. The lines are from Kafka 3.9.1, which still has the
// oldest versions, and from Kafka 4.4.0 for the versions and keys that came later.

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Random;
import java.util.TreeMap;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.ApiMessageType;
import org.apache.kafka.common.protocol.types.BoundField;
import org.apache.kafka.common.protocol.types.Field;
import org.apache.kafka.common.protocol.types.Schema;
import org.apache.kafka.common.protocol.types.Struct;
import org.apache.kafka.common.protocol.types.TaggedFields;
import org.apache.kafka.common.protocol.types.Type;

public class MessageRecorder {
    static final int SAMPLES = 2;
    static final List<String> DEFAULTS = List.of("null", "[]", "\"\"", "0", "-1");
    static final Random random = new Random(1);

    static String word(int max) {
        StringBuilder b = new StringBuilder();
        for (int n = random.nextInt(max + 1); n > 0; n--) {
            b.append((char) ('a' + random.nextInt(26)));
        }
        return b.toString();
    }

    static byte[] bytes() {
        byte[] b = new byte[random.nextInt(5)];
        random.nextBytes(b);
        return b;
    }

    static long number(int bits) {
        long v = random.nextLong() >> (64 - bits);
        return random.nextInt(3) == 0 ? v : v % 100;
    }

    // A value of this type; its text is appended to `text`.
    static Object value(Type type, StringBuilder text) {
        if (type.isNullable() && random.nextInt(4) == 0) {
            text.append("null");
            return null;
        }
        if (type.isArray()) {
            Object[] v = new Object[random.nextInt(3)];
            text.append("[");
            for (int i = 0; i < v.length; i++) {
                text.append(i > 0 ? " " : "");
                v[i] = value(type.arrayElementType().get(), text);
            }
            text.append("]");
            return v;
        }
        if (type instanceof Schema) {
            return struct((Schema) type, text);
        }
        String name = type.toString();
        switch (name) {
        case "BOOLEAN":
            boolean flag = random.nextBoolean();
            text.append(flag ? 1 : 0);
            return flag;
        case "INT8":
            return say((byte) number(8), text);
        case "INT16":
            return say((short) number(16), text);
        case "UINT16": // the tables hold it in an I16
            return ((Short) say((short) number(16), text)) & 0xffff;
        case "INT32":
            return say((int) number(32), text);
        case "INT64":
            return say(number(64), text);
        case "FLOAT64":
            double d = random.nextInt(1000) / 4.0;
            text.append(String.valueOf(d).replaceFirst("\\.0$", ""));
            return d;
        case "UUID":
            Uuid id = new Uuid(random.nextLong(), random.nextLong());
            text.append(String.format("%016x%016x", id.getMostSignificantBits(),
                id.getLeastSignificantBits()));
            return id;
        case "STRING": case "COMPACT_STRING": case "NULLABLE_STRING": case "COMPACT_NULLABLE_STRING":
            String s = word(6);
            text.append('"').append(s).append('"');
            return s;
        case "BYTES": case "COMPACT_BYTES": case "NULLABLE_BYTES": case "COMPACT_NULLABLE_BYTES":
            byte[] b = bytes();
            text.append("<").append(b.length).append(" bytes>");
            return ByteBuffer.wrap(b);
        case "RECORDS": case "COMPACT_RECORDS": case "NULLABLE_RECORDS": case "COMPACT_NULLABLE_RECORDS":
            byte[] r = bytes();
            text.append("<").append(r.length).append(" bytes>");
            return records(ByteBuffer.wrap(r));
        default:
            throw new IllegalStateException("type " + name);
        }
    }

    // Kafka 4 has moved the class.
    static Object records(ByteBuffer bytes) {
        for (String folder : List.of("record", "record.internal")) {
            try {
                return Class.forName("org.apache.kafka.common." + folder + ".MemoryRecords")
                    .getMethod("readableRecords", ByteBuffer.class).invoke(null, bytes);
            } catch (ReflectiveOperationException e) {
                continue;
            }
        }
        throw new IllegalStateException("no MemoryRecords");
    }

    static Object say(Number v, StringBuilder text) {
        text.append(v);
        return v;
    }

    @SuppressWarnings("unchecked")
    static Map<Integer, Field> tags(Type type) {
        try {
            java.lang.reflect.Field f = TaggedFields.class.getDeclaredField("fields");
            f.setAccessible(true);
            return (Map<Integer, Field>) f.get(type);
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    // Kafka 4.4 has renamed this field of TxnOffsetCommit.
    static String nameOf(String field, Schema schema) {
        boolean renamed = field.equals("generation_id_or_member_epoch")
            && schema.get("transactional_id") != null;
        return renamed ? "generation_id" : field;
    }

    static Struct struct(Schema schema, StringBuilder text) {
        Struct s = new Struct(schema);
        String gap = "";
        text.append("{");
        for (BoundField f : schema.fields()) {
            if (f.def.type instanceof TaggedFields) {
                NavigableMap<Integer, Object> tags = new TreeMap<>();
                for (Map.Entry<Integer, Field> t : tags(f.def.type).entrySet()) {
                    if (random.nextBoolean()) {
                        StringBuilder value = new StringBuilder();
                        Object v = value(t.getValue().type, value);
                        if (DEFAULTS.contains(value.toString())) {
                            continue; // Kafka leaves these out
                        }
                        tags.put(t.getKey(), v);
                        text.append(gap).append(t.getValue().name).append("=").append(value);
                        gap = " ";
                    }
                }
                s.set(f, tags);
                continue;
            }
            text.append(gap).append(nameOf(f.def.name, schema)).append("=");
            gap = " ";
            s.set(f, value(f.def.type, text));
        }
        text.append("}");
        return s;
    }

    static void record(String name, short version, boolean flexible, Schema schema) {
        for (int i = 0; i < SAMPLES; i++) {
            StringBuilder text = new StringBuilder();
            Struct s = struct(schema, text);
            ByteBuffer b = ByteBuffer.allocate(s.sizeOf());
            s.writeTo(b);
            System.out.println(name + " " + version + " " + (flexible ? 1 : 0) + " "
                + HexFormat.of().formatHex(b.array()) + " " + text);
        }
    }

    public static void main(String[] args) {
        for (String key : args) {
            String[] parts = (key + ":0").split(":");
            ApiMessageType api = ApiMessageType.fromApiKey(Short.parseShort(parts[0]));
            short first = (short) Math.max(api.lowestSupportedVersion(), Short.parseShort(parts[1]));
            String name = api.name().toLowerCase();
            for (short v = first; v <= api.highestSupportedVersion(true); v++) {
                boolean flexible = api.requestHeaderVersion(v) >= 2;
                record(name + "_request", v, flexible, api.requestSchemas()[v]);
                record(name + "_response", v, flexible, api.responseSchemas()[v]);
            }
        }
    }
}
