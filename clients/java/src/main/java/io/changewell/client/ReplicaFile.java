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
    private long checkedAt;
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
        try {
            byte[] hash = MessageDigest.getInstance("SHA-256").digest(tenant.getBytes(StandardCharsets.UTF_8));
            return "replica-" + HexFormat.of().formatHex(hash, 0, 8);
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
     * @param isLast if true, a copy without changes is also stored
     */
    void write(Blocks.Saved copy, boolean isLast) {
        if (copy == stored) return;
        long now = nanoTime.getAsLong();
        boolean hasChanges = copy.copy.collections != stored.copy.collections
            || !Objects.equals(copy.copy.identity, stored.copy.identity);
        // Without an identity, there is nothing to store.
        if (!hasChanges && (copy.copy.identity == null || !isLast && now - writtenAt < MINUTE_NANOS)) return;
        if (!isLast && failedAt != null && now - failedAt < MINUTE_NANOS) return;
        try {
            if (copy.copy.identity == null) delete();
            else if (file == null || fileBytes > rewriteBytes) create(copy);
            else if (isOwner(now)) fileBytes += Blocks.write(file, stored.copy, copy);
            else return;
            stored = copy;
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

    private void report(String newProblem) {
        if (Objects.equals(newProblem, problem)) return;
        problem = newProblem;
        onProblem.accept(newProblem);
    }

    private void create(Blocks.Saved copy) throws IOException {
        close();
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
        checkedAt = nanoTime.getAsLong();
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

    /**
     * Returns false if another process has replaced the file and maintains it. If that process has ended, this process
     * creates a new file next time.
     */
    private boolean isOwner(long now) throws IOException {
        if (now - checkedAt < MINUTE_NANOS) return true;
        byte[] header;
        try (InputStream in = Files.newInputStream(path)) {
            header = in.readNBytes(Blocks.HEADER_BYTES);
        } catch (NoSuchFileException deleted) {
            header = new byte[0];
        }
        boolean isOwn = header.length == Blocks.HEADER_BYTES && Arrays.equals(header, 8, 16, writerId, 0, 8);
        if (isOwn) checkedAt = now;
        else if (header.length == 0 || isOld(path)) close();
        return isOwn;
    }

    private static boolean isOld(Path file) throws IOException {
        return Files.getLastModifiedTime(file).toInstant().isBefore(Instant.now().minus(TAKEOVER_AGE));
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
