package io.changewell.client;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileAttribute;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.time.Instant;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Consumer;
import java.util.function.LongSupplier;

/**
 * The file with the copy of a tenant. Several processes can share the file: each one appends only to a file that it has
 * created, and replaces the file of another process as a whole.
 */
final class ReplicaFile {
    private static final long MINUTE_NANOS = Duration.ofMinutes(1).toNanos();
    private static final Duration TAKEOVER_AGE = Duration.ofMinutes(3);
    private static final Duration LEFTOVER_AGE = Duration.ofHours(1);
    private static final long REWRITE_BYTES_MIN = 1024 * 1024;
    private static final long NO_CHECK = -1;

    private final Path folder;
    private final String tenant;
    private final Path path;
    /** Receives the reason why the copy cannot be stored, or null. */
    private final Consumer<String> onProblem;
    private final LongSupplier nanoTime;
    private final byte[] writerId = new byte[8];
    /** The file that this process has created, or null. */
    private OutputStream file;
    private long fileBytes;
    private long rewriteBytes;
    /** The copy in the file. */
    private Blocks.Saved stored = new Blocks.Saved(Copy.NONE, 0);
    private long writtenAt;
    private Blocks.Saved newest = stored;
    /** The revision since which the newest copy has its data. */
    private long changedAt;
    private long changedAtLastCheck;
    /** True while another process maintains the file. */
    private boolean isReplaced;
    private Long failedAt;
    /** The last reported problem. */
    private String problem;

    /** @param nanoTime returns the elapsed time, such as {@code System::nanoTime} */
    ReplicaFile(Path folder, String tenant, Consumer<String> onProblem, LongSupplier nanoTime) {
        this.folder = folder;
        this.tenant = tenant;
        this.path = folder.resolve(nameOf(tenant));
        this.onProblem = onProblem;
        this.nanoTime = nanoTime;
        writtenAt = nanoTime.getAsLong();
    }

    /** Returns the file name. Tenant names can be too long for it, or differ only in upper and lower case. */
    static String nameOf(String tenant) {
        return "replica-" + hashOf(tenant);
    }

    /** Returns the first 16 hexadecimal digits of the SHA-256 hash. */
    static String hashOf(String text) {
        try {
            byte[] hash = MessageDigest.getInstance("SHA-256").digest(text.getBytes(StandardCharsets.UTF_8));
            return HexFormat.of().formatHex(hash, 0, 8);
        } catch (NoSuchAlgorithmException error) {
            throw new IllegalStateException("Every Java platform must support SHA-256.", error);
        }
    }

    /** Returns the stored copy of the tenant, or null. */
    Blocks.Saved read() {
        try (InputStream in = Files.newInputStream(path)) {
            Blocks.Saved saved = Blocks.read(in);
            Edit.Identity identity = saved == null ? null : saved.copy.identity;
            if (identity == null || !identity.tenant().equals(tenant)) return null;
            stored = saved;
            return saved;
        } catch (NoSuchFileException firstStart) {
            return null;
        } catch (IOException error) {
            report("The copy cannot be read: " + error);
            return null;
        }
    }

    /**
     * Stores the copy. A copy without changes is stored only if a minute has passed since the last one.
     *
     * @param isLast if true, a copy without changes is also stored, and replaces an older file of another process
     */
    void write(Blocks.Saved copy, boolean isLast) {
        if (differ(copy.copy, newest.copy)) {
            // The revisions of another history cannot be compared with those in the file.
            if (copy.copy.revision < changedAt || !Objects.equals(copy.copy.identity, newest.copy.identity)) {
                isReplaced = false;
            }
            changedAt = copy.copy.revision;
        }
        newest = copy;
        store(isLast, isLast ? changedAt : NO_CHECK);
    }

    /** Takes over the file if another process has replaced it, and has ended or is behind. Call it regularly. */
    void check() {
        // The other process has had the time since the last check to store a change.
        store(false, Math.min(changedAtLastCheck, changedAt));
        changedAtLastCheck = changedAt;
    }

    /** @param revisionMin the revision that the file of another process must have, or {@link #NO_CHECK} */
    private void store(boolean isLast, long revisionMin) {
        long now = nanoTime.getAsLong();
        if (!isLast && failedAt != null && now - failedAt < MINUTE_NANOS) return;
        boolean hasData = newest.copy.identity != null;
        boolean isDue = differ(newest.copy, stored.copy)
            || hasData && newest != stored && (isLast || now - writtenAt >= MINUTE_NANOS);
        try {
            boolean isOutdated = hasData && revisionMin != NO_CHECK && !isOwner() && isOutdated(revisionMin);
            if (!isOutdated && (!isDue || hasData && isReplaced)) return;
            if (!hasData) delete();
            else if (file == null || fileBytes > rewriteBytes) create(newest);
            else fileBytes += Blocks.write(file, stored.copy, newest);
            stored = newest;
            writtenAt = now;
            failedAt = null;
            report(null);
        } catch (IOException error) {
            failedAt = now;
            // The end of the file may be damaged, so nothing can be appended.
            close();
            report("The copy cannot be stored: " + error);
        }
    }

    private static boolean differ(Copy one, Copy other) {
        return one.collections != other.collections || !Objects.equals(one.identity, other.identity);
    }

    private void report(String newProblem) {
        if (Objects.equals(newProblem, problem)) return;
        problem = newProblem;
        onProblem.accept(newProblem);
    }

    private void create(Blocks.Saved copy) throws IOException {
        close();
        isReplaced = false;
        Files.createDirectories(folder);
        deleteLeftovers();
        ThreadLocalRandom.current().nextBytes(writerId);
        Path next = folder.resolve("replica." + HexFormat.of().formatHex(writerId, 0, 4) + ".new");
        FileChannel channel = FileChannel.open(next, Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
            privateAttributes());
        file = Channels.newOutputStream(channel);
        try {
            Blocks.writeHeader(file, writerId);
            fileBytes = Blocks.HEADER_BYTES + Blocks.write(file, Copy.NONE, copy);
            channel.force(false);
            Files.move(next, path, StandardCopyOption.ATOMIC_MOVE, StandardCopyOption.REPLACE_EXISTING);
        } catch (IOException error) {
            Files.deleteIfExists(next);
            throw error;
        }
        // At this size, about half of the file is superseded.
        rewriteBytes = Math.max(REWRITE_BYTES_MIN, fileBytes * 2);
    }

    /** Only the user of the process can read the file. On Windows, the folder determines the permissions. */
    private FileAttribute<?>[] privateAttributes() {
        if (!folder.getFileSystem().supportedFileAttributeViews().contains("posix")) return new FileAttribute<?>[0];
        var permissions = PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"));
        return new FileAttribute<?>[] {permissions};
    }

    /** Deletes the files of processes that ended while they created a file. */
    private void deleteLeftovers() throws IOException {
        Instant limit = Instant.now().minus(LEFTOVER_AGE);
        try (DirectoryStream<Path> files = Files.newDirectoryStream(folder, "replica.*.new")) {
            for (Path each : files) {
                try {
                    if (Files.getLastModifiedTime(each).toInstant().isBefore(limit)) Files.deleteIfExists(each);
                } catch (NoSuchFileException renamed) {
                    // Another replica has just completed this file.
                }
            }
        }
    }

    /** Returns false if this process has created no file, or if another process has replaced it. */
    private boolean isOwner() throws IOException {
        if (file == null) return false;
        try (InputStream in = Files.newInputStream(path)) {
            byte[] header = in.readNBytes(Blocks.HEADER_BYTES);
            if (header.length == Blocks.HEADER_BYTES && Arrays.equals(header, 8, 16, writerId, 0, 8)) return true;
        } catch (NoSuchFileException deleted) {
            // The next step creates it again.
        }
        close();
        isReplaced = true;
        return false;
    }

    private boolean isOutdated(long revisionMin) {
        try (FileChannel other = FileChannel.open(path)) {
            // During an outage, no process appends, and the copy of this one may be older.
            Instant limit = Instant.ofEpochMilli(newest.confirmedAt).minus(TAKEOVER_AGE);
            return Blocks.lastRevision(other) < revisionMin
                || Files.getLastModifiedTime(path).toInstant().isBefore(limit);
        } catch (IOException unusable) {
            return true;
        }
    }

    private void delete() throws IOException {
        close();
        Files.deleteIfExists(path);
    }

    void close() {
        try {
            if (file != null) file.close();
        } catch (IOException error) {
            // The file is not synced on close, so this error has no effect on the stored data.
        }
        file = null;
    }
}
