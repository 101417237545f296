package io.changewell.client;

import java.io.BufferedInputStream;
import java.io.ByteArrayOutputStream;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.zip.CRC32;

/** The format of the file, which the Node.js library shares: docs/internals/replica-file.md. */
final class Blocks {
    static final int HEADER_BYTES = 16;
    private static final byte[] MAGIC = "CWCOPY1\n".getBytes(StandardCharsets.US_ASCII);
    private static final int BLOCK_BYTES = 64 * 1024;
    private static final int CONTINUES = 1;
    private static final int EMPTY_FIRST = 2;

    private static final int IDENTITY = 0;
    private static final int PUT = 1;
    private static final int DELETE = 2;
    private static final int CREATE = 3;
    private static final int DROP = 4;
    private static final int INHERITED_PUT = 5;

    /** Starts the key of a deletion that contains the expiry of the next record. No real key starts like this. */
    private static final String EXPIRY = "\0";

    private Blocks() {}

    /** A copy with the time in milliseconds since 1970 at which a node last confirmed it, or 0. */
    static final class Saved {
        final Copy copy;
        final long confirmedAt;

        Saved(Copy copy, long confirmedAt) {
            this.copy = copy;
            this.confirmedAt = confirmedAt;
        }
    }

    /** Returns the revision of the last complete step, or -1. Reads only the start of each block. */
    static long lastRevision(FileChannel file) throws IOException {
        long revision = -1;
        long size = file.size();
        // The length, the checksum, the flags and the revision.
        ByteBuffer start = ByteBuffer.allocate(17);
        for (long at = HEADER_BYTES; file.read(start.clear(), at) == start.capacity();) {
            at += 8L + start.getInt(0);
            if (start.getInt(0) <= 0 || at > size) break;
            if ((start.get(8) & CONTINUES) == 0) revision = start.getLong(9);
        }
        return revision;
    }

    static void writeHeader(OutputStream file, byte[] writerId) throws IOException {
        file.write(MAGIC);
        file.write(writerId);
    }

    /**
     * Writes the differences between two copies as one step.
     *
     * @return the number of bytes
     */
    static long write(OutputStream file, Copy before, Saved after) throws IOException {
        Copy copy = after.copy;
        ByteArrayOutputStream content = new ByteArrayOutputStream(BLOCK_BYTES * 2);
        DataOutputStream out = new DataOutputStream(content);
        long bytes = 0;
        startBlock(out, after);
        for (Edit edit : before.editsTo(copy)) {
            write(out, edit);
            if (content.size() < BLOCK_BYTES) continue;
            bytes += endBlock(file, content, CONTINUES);
            startBlock(out, after);
        }
        return bytes + endBlock(file, content, 0);
    }

    private static void startBlock(DataOutputStream out, Saved saved) throws IOException {
        out.writeByte(0);
        out.writeLong(saved.copy.revision);
        out.writeLong(saved.confirmedAt);
    }

    private static int endBlock(OutputStream file, ByteArrayOutputStream content, int flags) throws IOException {
        byte[] block = content.toByteArray();
        content.reset();
        block[0] = (byte) flags;
        CRC32 checksum = new CRC32();
        checksum.update(block);
        file.write(ByteBuffer.allocate(8).putInt(block.length).putInt((int) checksum.getValue()).array());
        file.write(block);
        return 8 + block.length;
    }

    private static void write(DataOutputStream out, Edit edit) throws IOException {
        if (edit instanceof Edit.Identity identity) {
            out.writeByte(IDENTITY);
            writeName(out, identity.clusterId());
            writeName(out, identity.tenantId());
            writeName(out, identity.tenant());
        } else if (edit instanceof Edit.Put put) {
            if (put.row() != null && put.row().expiry != null) {
                write(out, new Edit.Put(put.collection(), EXPIRY + put.row().expiry.json(), null));
            }
            out.writeByte(put.row() == null ? DELETE : put.row().from == null ? PUT : INHERITED_PUT);
            writeName(out, put.collection());
            writeName(out, put.key());
            if (put.row() == null) return;
            out.writeLong(put.row().revision);
            out.writeLong(put.row().timestamp);
            byte[] text = put.row().text.getBytes(StandardCharsets.UTF_8);
            out.writeInt(text.length);
            out.write(text);
            if (put.row().from != null) writeName(out, put.row().from);
        } else if (edit instanceof Edit.Reset reset) {
            out.writeByte(reset.exists() ? CREATE : DROP);
            writeName(out, reset.collection());
        }
    }

    private static void writeName(DataOutputStream out, String name) throws IOException {
        byte[] bytes = name.getBytes(StandardCharsets.UTF_8);
        out.writeShort(bytes.length);
        out.write(bytes);
    }

    /**
     * Reads the copy up to the first damaged or incomplete step.
     *
     * @return the copy, or null if the file has no complete step
     */
    static Saved read(InputStream file) throws IOException {
        DataInputStream in = new DataInputStream(new BufferedInputStream(file, BLOCK_BYTES));
        byte[] header = in.readNBytes(HEADER_BYTES);
        boolean isKnown = header.length == HEADER_BYTES && Arrays.equals(Arrays.copyOf(header, MAGIC.length), MAGIC);
        if (!isKnown) return null;
        Saved saved = null;
        Copy copy = Copy.NONE;
        List<Edit> edits = new ArrayList<>();
        while (true) {
            byte[] prefix = in.readNBytes(8);
            if (prefix.length < 8) return saved;
            ByteBuffer expected = ByteBuffer.wrap(prefix);
            int length = expected.getInt();
            // Returns fewer bytes at the end of the file, so a damaged length allocates no memory.
            byte[] block = length < 0 ? new byte[0] : in.readNBytes(length);
            CRC32 checksum = new CRC32();
            checksum.update(block);
            if (block.length != length || (int) checksum.getValue() != expected.getInt()) return saved;
            ByteBuffer content = ByteBuffer.wrap(block);
            int flags;
            long revision;
            long confirmedAt;
            try {
                flags = content.get();
                revision = content.getLong();
                confirmedAt = content.getLong();
                if ((flags & EMPTY_FIRST) != 0) {
                    edits.clear();
                    copy = Copy.NONE;
                }
                while (content.hasRemaining()) edits.add(readEdit(content, null));
            } catch (RuntimeException unknownContent) {
                return saved;
            }
            if ((flags & CONTINUES) != 0) continue;
            copy = copy.apply(edits, revision);
            edits.clear();
            saved = new Saved(copy, confirmedAt);
        }
    }

    private static Edit readEdit(ByteBuffer content, Expiry expiry) {
        int kind = content.get();
        return switch (kind) {
            case IDENTITY -> new Edit.Identity(readName(content), readName(content), readName(content));
            case PUT, INHERITED_PUT -> {
                String collection = readName(content);
                String key = readName(content);
                long revision = content.getLong();
                long timestamp = content.getLong();
                String text = readText(content, content.getInt());
                String from = kind == PUT ? null : readName(content);
                yield new Edit.Put(collection, key, new Row(text, revision, timestamp, from, expiry));
            }
            case DELETE -> {
                String collection = readName(content);
                String key = readName(content);
                if (!key.startsWith(EXPIRY)) yield new Edit.Put(collection, key, null);
                yield readEdit(content, Expiry.of(Json.readObject(key.substring(EXPIRY.length()))));
            }
            case CREATE -> new Edit.Reset(readName(content), true);
            case DROP -> new Edit.Reset(readName(content), false);
            default -> throw new IllegalArgumentException("unknown record " + kind);
        };
    }

    private static String readName(ByteBuffer content) {
        return readText(content, Short.toUnsignedInt(content.getShort()));
    }

    private static String readText(ByteBuffer content, int length) {
        int start = content.position();
        content.position(start + length);
        return new String(content.array(), start, length, StandardCharsets.UTF_8);
    }
}
