# SPDX-License-Identifier: Apache-2.0
"""Kafka's four kinds of compression.

pack() writes valid frames that hold the bytes uncompressed. Their size decides where segments end,
so it must not depend on the version of a library. unpack() reads whatever a broker writes.
"""
import ctypes
import gzip
import struct

import kwire

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
NAMES = ["uncompressed", "gzip", "snappy", "lz4", "zstd"]
SNAPPY_JAVA = b"\x82SNAPPY\0" + struct.pack(">ii", 1, 1)
LZ4_FRAME = b"\x04\x22\x4d\x18\x60\x40\x82"  # independent blocks of up to 64 KB, no checksums
LZ4_STORED = 1 << 31
ZSTD_FRAME = b"\x28\xb5\x2f\xfd\x00\x38"  # a window of 128 KB, no checksum
UNPACKED_MAX = 1 << 16

liblz4, libzstd = ctypes.CDLL("liblz4.so.1"), ctypes.CDLL("libzstd.so.1")


def pack(codec, data):
    assert len(data) < UNPACKED_MAX
    if codec == GZIP:
        return gzip.compress(data, 0, mtime=0)
    if codec == SNAPPY:
        literal = struct.pack("<BH", 61 << 2, len(data) - 1) + data if data else b""
        block = kwire.varuint(len(data)) + literal
        return SNAPPY_JAVA + struct.pack(">i", len(block)) + block
    if codec == LZ4:
        block = struct.pack("<I", len(data) | LZ4_STORED) + data if data else b""
        return LZ4_FRAME + block + bytes(4)
    if codec == ZSTD:
        return ZSTD_FRAME + (len(data) << 3 | 1).to_bytes(3, "little") + data
    return data


def unpack(codec, data):
    """Raises ValueError if the data is not valid."""
    try:
        return [bytes, gzip.decompress, unpack_snappy, unpack_lz4, unpack_zstd][codec](data)
    except (OSError, EOFError, IndexError, AssertionError, struct.error) as why:
        raise ValueError(f"codec {codec}") from why


def unpack_snappy(data):
    if not data.startswith(SNAPPY_JAVA[:8]):
        return snappy_block(data)
    reader, out = kwire.Reader(data[len(SNAPPY_JAVA):], 0, False), b""
    while reader.at < len(reader.data):
        out += snappy_block(reader.take(reader.length(small=False)))
    return out


def snappy_block(data):
    reader, out = kwire.Reader(data, 0, False), bytearray()
    size = reader.varuint()
    while len(out) < size:
        n, kind = divmod(reader.take(1)[0], 4)
        if kind == 0:
            n = n if n < 60 else int.from_bytes(reader.take(n - 59), "little")
            out += reader.take(n + 1)
            continue
        if kind == 1:
            n, distance = (n & 7) + 3, (n >> 3) << 8 | reader.take(1)[0]
        else:
            distance = int.from_bytes(reader.take(2 if kind == 2 else 4), "little")
        for _ in range(n + 1):
            out.append(out[-distance])
    return bytes(out)


def unpack_lz4(data):
    reader, out = kwire.Reader(data, 0, False), b""
    flags = reader.take(len(LZ4_FRAME))[4]
    reader.take(flags & 8)  # the size of the content
    while size := int.from_bytes(reader.take(4), "little"):
        block = reader.take(size & ~LZ4_STORED)
        reader.take(4 if flags & 16 else 0)  # the checksum of the block
        if not size & LZ4_STORED:
            room = ctypes.create_string_buffer(UNPACKED_MAX)
            n = liblz4.LZ4_decompress_safe(block, room, len(block), UNPACKED_MAX)
            assert n >= 0
            block = room[:n]
        out += block
    return out


def unpack_zstd(data, most=UNPACKED_MAX):
    room = ctypes.create_string_buffer(most)
    n = libzstd.ZSTD_decompress(room, ctypes.c_size_t(most), data,
                                ctypes.c_size_t(len(data)))
    assert n >= 0
    return room[:n]
